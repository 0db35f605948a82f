//! More clients than the process may open files.

use std::{
    fs::File,
    io::{BufRead as _, BufReader, Write as _},
    net::TcpStream,
    process::{Command, Stdio},
};

use actor_gateway::Gateway;
use actor_testkit::in_own_process;
use actor_transport::Node;
use hyper::Request;

use crate::web::Web;

const CROWD: &str = "GATEWAY_FOR_A_CROWD";

/// Runs in a process of its own, which holds the clients' ends of the connections.
fn crowd(address: &str) {
    rlimit::increase_nofile_limit(2048).unwrap();
    let connect = |_| {
        let mut stream = TcpStream::connect(address).unwrap();
        stream.write_all(b"GET /livez HTTP/1.1\r\nhost: gateway\r\n\r\n").unwrap();
        BufReader::new(&stream).read_line(&mut String::new()).unwrap();
        stream
    };
    let _streams: Vec<_> = (0..1100).map(connect).collect();
    println!("\nconnected");
    std::io::stdin().read_line(&mut String::new()).unwrap();
}

#[test]
fn probes_peers_and_stores_find_files_while_more_clients_connect_than_the_limit_allows() {
    if let Ok(address) = std::env::var(CROWD) {
        return crowd(&address);
    }
    let name = std::thread::current().name().unwrap().to_owned();
    in_own_process(|| {
        let hard = rlimit::Resource::NOFILE.get_hard().unwrap();
        rlimit::Resource::NOFILE.set(1024, hard).unwrap();
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let node = runtime.block_on(Node::builder().listen("tcp://127.0.0.1:0").start()).unwrap();
        let web = runtime.block_on(Web::of(Gateway::new(&node)));
        let mut program = Command::new(std::env::current_exe().unwrap());
        program.args([&name, "--exact", "--nocapture"]).env(CROWD, web.0.to_string());
        let mut crowd = program.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(crowd.stdout.take().unwrap()).lines();
        assert!(lines.any(|line| line.unwrap() == "connected"));
        runtime.block_on(async {
            assert_eq!(web.send(Request::get("/livez"), "").await.status, 200);
            let refused = web.send(Request::get("/openapi.json"), "").await;
            assert!(refused.status == 503 && refused.text().contains("open files"), "{refused:?}");
            Node::builder().start().await.unwrap().connect(node.address()).await.unwrap();
        });
        let files: Result<Vec<_>, _> = (0..60).map(|_| File::open(std::env::current_exe().unwrap())).collect();
        drop((files.unwrap(), crowd.stdin.take()));
        assert!(crowd.wait().unwrap().success());
        let served = async { while web.send(Request::get("/openapi.json"), "").await.status != 200 {} };
        runtime.block_on(async { tokio::time::timeout(std::time::Duration::from_secs(20), served).await }).unwrap();
    });
}
