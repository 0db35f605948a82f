//! The server's process, which is this program again.

use std::{
    env,
    io::{self, BufRead, BufReader, Read},
    process::{Child, Command, Stdio},
};

use tokio::{runtime::Builder, task::spawn_blocking};

use crate::{
    contender::Name,
    options::{Flavor, Options},
    ours::Ours,
    tarpc::Tarpc,
    tonic::Tonic,
    work::{self, Handler},
};

pub(crate) struct Server {
    child: Child,
    address: String,
}

impl Server {
    pub(crate) fn start(name: Name, options: &Options) -> Self {
        let mut command = Command::new(env::current_exe().unwrap());
        command.arg("serve").arg(name.to_string()).args(&options.flags);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let output = BufReader::new(child.stdout.take().unwrap());
        let address = output.lines().next().expect("the server did not start").unwrap();
        Self { child, address }
    }

    pub(crate) fn address(&self) -> &str {
        &self.address
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The child's side: prints its address, and serves until its input ends.
pub(crate) fn serve(name: Name, options: &Options) {
    work::stay_on(&work::first_cores(options.cores));
    let runtime = match options.flavor {
        Flavor::MultiThread => Builder::new_multi_thread().worker_threads(options.cores).enable_all().build(),
        Flavor::CurrentThread => Builder::new_current_thread().enable_all().build(),
    };
    runtime.unwrap().block_on(async {
        let address = match name {
            Name::Ours => Ours::serve(options).await,
            Name::Tarpc(placement) => Tarpc::serve(Handler::new(placement, options.cores)).await,
            Name::Tonic(placement) => Tonic::serve(Handler::new(placement, options.cores)).await,
        };
        println!("{address}");
        let _ = spawn_blocking(|| io::stdin().read(&mut [0])).await;
    });
}
