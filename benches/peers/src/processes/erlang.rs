//! Erlang's processes. The program beside this file runs in a node of its own.

use std::{
    process::{Command, Stdio},
    time::Duration,
};

use futures::future::BoxFuture;

use crate::row::{Figures, Work};

pub(crate) fn measure(work: Work, time: Duration) -> BoxFuture<'static, Figures> {
    Box::pin(async move {
        let Work::Processes(id) = work else { unreachable!("{work:?} is not about processes") };
        let folder = std::env::temp_dir().join(format!("distributed-actor-peers-{}", std::process::id()));
        std::fs::create_dir_all(&folder).unwrap();
        std::fs::write(folder.join("processes.erl"), include_str!("processes.erl")).unwrap();
        let compiled =
            Command::new("erlc").arg("processes.erl").current_dir(&folder).status().expect("Erlang is not installed");
        assert!(compiled.success());
        let milliseconds = time.as_millis().to_string();
        let run = ["-noshell", "-run", "processes", "main", id, &milliseconds];
        let output = Command::new("erl").args(run).current_dir(&folder).stderr(Stdio::inherit()).output().unwrap();
        std::fs::remove_dir_all(&folder).unwrap();
        let printed = String::from_utf8(output.stdout).unwrap();
        vec![(id, printed.trim().parse().unwrap())]
    })
}
