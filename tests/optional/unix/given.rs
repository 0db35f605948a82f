//! Sockets that the program hands to a node, and what the node knows of the processes at their other ends.

use std::{
    fs::{self, Permissions},
    os::{
        fd::OwnedFd,
        unix::{
            fs::PermissionsExt,
            net::{UnixDatagram, UnixListener},
        },
    },
    process::Stdio,
};

use distributed_actor::{
    ActorRef, Context, Node, NodeBuilder, distributed_actor,
    transport::{UnixTransport, stream_connection},
};
use tempfile::TempDir;
use tokio::{net::UnixStream, process::Command};

/// The user and the process of a caller.
type Ids = (Option<u32>, Option<u32>);

struct Mirror;

#[distributed_actor]
impl Mirror {
    #[distributed]
    fn caller(&self, #[ctx] ctx: &Context<Self>) -> Ids {
        (ctx.peer().unwrap().user_id(), ctx.peer().unwrap().process_id())
    }

    #[distributed]
    async fn call_back(&self, other: ActorRef<Mirror>) -> Ids {
        other.caller().await.unwrap()
    }
}

async fn serve(builder: NodeBuilder) -> Node {
    let node = builder.start().await.unwrap();
    node.register("mirror", &node.spawn(Mirror)).unwrap();
    node
}

/// Returns a listener with this mode in a folder that all users can enter, and its address.
fn listener(mode: u32) -> (TempDir, UnixListener, String) {
    let folder = TempDir::new().unwrap();
    let path = folder.path().join("socket");
    let listener = UnixListener::bind(&path).unwrap();
    fs::set_permissions(folder.path(), Permissions::from_mode(0o755)).unwrap();
    fs::set_permissions(&path, Permissions::from_mode(mode)).unwrap();
    (folder, listener, format!("unix://{}", path.display()))
}

#[tokio::test]
async fn only_listeners_are_taken() {
    let (folder, unix, _) = listener(0o600);
    let tcp = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let bound = tokio::net::TcpSocket::new_v4().unwrap();
    bound.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let bound_unix = tokio::net::UnixSocket::new_stream().unwrap();
    bound_unix.bind(folder.path().join("bound")).unwrap();
    let _client = UnixStream::connect(folder.path().join("socket")).await.unwrap();
    let mut sockets: Vec<(OwnedFd, _)> = vec![
        (std::net::UdpSocket::bind("127.0.0.1:0").unwrap().into(), "datagrams"),
        (UnixDatagram::bind(folder.path().join("datagrams")).unwrap().into(), "datagrams"),
        (std::net::TcpStream::connect(tcp.local_addr().unwrap()).unwrap().into(), "one connection"),
        (unix.accept().unwrap().0.into(), "one connection"),
        (std::os::unix::net::UnixStream::pair().unwrap().0.into(), "one connection"),
    ];
    if cfg!(target_os = "linux") {
        use std::os::fd::AsFd;
        sockets.extend(
            [bound.as_fd(), bound_unix.as_fd()].map(|fd| (fd.try_clone_to_owned().unwrap(), "does not listen")),
        );
    }
    for (socket, why) in sockets {
        let error = Node::builder().listen_on(socket).start().await.unwrap_err().to_string();
        assert!(error.contains("`listen_on` needs") && error.contains(why), "{error}");
    }
}

#[tokio::test]
async fn a_client_does_not_take_the_maker_of_a_listener_or_of_a_pair_for_its_peer() {
    let (_folder, listener, address) = listener(0o666);
    let server = serve(Node::builder().listen_on(listener)).await;
    let client = Node::builder().start().await.unwrap();
    let mirror: ActorRef<Mirror> = client.lookup(&address, "mirror").await.unwrap();
    assert_eq!(mirror.caller().await.unwrap().1, Some(std::process::id()));
    assert_eq!(mirror.call_back(client.spawn(Mirror)).await, Ok((None, None)));

    let other = Node::builder().start().await.unwrap();
    let (one_end, other_end) = UnixStream::pair().unwrap();
    let [one_end, other_end] = [one_end, other_end]
        .map(UnixStream::into_split)
        .map(|(reader, writer)| stream_connection(reader, writer, "pair", true));
    tokio::try_join!(server.accept(one_end), other.connect_over(other_end)).unwrap();
    let mirror = ActorRef::<Mirror>::remote(&other, *mirror.id());
    assert_eq!(mirror.caller().await, Ok((None, None)));
    assert_eq!(mirror.call_back(other.spawn(Mirror)).await, Ok((None, None)));
}

/// Tells a copy of this program its role: the address to call, or nothing for a server on its standard input.
const ADDRESS: &str = "MIRROR_ADDRESS";

/// Runs the current test in another process, which is started through `wrapper`.
fn again(wrapper: &str, address: &str) -> Command {
    let mut words = wrapper.split(' ');
    let test = std::thread::current().name().unwrap().to_owned();
    let mut command = Command::new(words.next().unwrap());
    // A relative path, because other users may not be able to enter the folders above.
    let program = std::env::current_exe().unwrap();
    command
        .current_dir(program.parent().unwrap())
        .args(words)
        .arg(std::path::Path::new(".").join(program.file_name().unwrap()));
    command.args([&test, "--exact", "--ignored", "--nocapture"]).env(ADDRESS, address).kill_on_drop(true);
    command
}

/// Plays the role of a process that was started [`again`]. Returns `false` in the first process.
async fn plays_role() -> bool {
    let Ok(address) = std::env::var(ADDRESS) else { return false };
    if address.is_empty() {
        let _server = serve(Node::builder().listen_on(std::io::stdin())).await;
        std::future::pending::<()>().await;
    }
    let client = Node::builder().start().await.unwrap();
    match client.lookup::<Mirror>(&address, "mirror").await {
        Ok(mirror) => println!("seen as {:?}.", mirror.caller().await.unwrap().0),
        Err(_) => println!("seen as a stranger."),
    }
    true
}

/// Returns as whom the server sees a client of this user and group.
async fn seen_as(user: u32, group: u32, address: &str) -> String {
    let output =
        again(&format!("setpriv --reuid {user} --regid {group} --clear-groups"), address).output().await.unwrap();
    let printed = String::from_utf8_lossy(&output.stdout);
    let seen = printed.split_once("seen as ").and_then(|(_, rest)| rest.split_once('.'));
    seen.unwrap_or_else(|| panic!("{output:?}")).0.into()
}

#[tokio::test]
#[ignore = "needs Linux and root"]
async fn the_mode_of_the_transport_holds_for_a_socket_that_is_open_to_all() {
    if plays_role().await {
        return;
    }
    for (of_file, of_transport, group, expected) in [
        (0o666, 0o600, 0, "a stranger"),
        (0o666, 0o660, 0, "Some(65534)"),
        (0o666, 0o660, 1234, "a stranger"),
        (0o666, 0o666, 1234, "Some(65534)"),
        (0o660, 0o600, 0, "Some(65534)"),
    ] {
        let (_folder, listener, address) = listener(of_file);
        let _server =
            serve(Node::builder().transport(UnixTransport::new().mode(of_transport)).listen_on(listener)).await;
        assert_eq!(seen_as(65534, group, &address).await, expected, "{of_file:o}, {of_transport:o}, group {group}");
    }

    // As with systemd, the server cannot change the file.
    let (_folder, listener, address) = listener(0o666);
    let mut server = again("setpriv --reuid 65534 --regid 65534 --clear-groups", "");
    let _server = server.stdin(OwnedFd::from(listener)).stdout(Stdio::null()).spawn().unwrap();
    for (user, expected) in [(65534, "Some(65534)"), (0, "Some(0)"), (1234, "a stranger")] {
        assert_eq!(seen_as(user, user, &address).await, expected);
    }
}

#[tokio::test]
#[ignore = "needs Linux and root"]
async fn a_user_and_a_process_outside_the_namespaces_of_a_server_are_unknown() {
    if plays_role().await {
        return;
    }
    let own = Some(std::process::id());
    for (namespace, expected) in [("--pid --kill-child", (Some(0), None)), ("--user", (None, own))] {
        let (_folder, listener, address) = listener(0o600);
        let mut server = again(&format!("unshare {namespace}"), "");
        let _server = server.stdin(OwnedFd::from(listener)).stdout(Stdio::null()).spawn().unwrap();
        let client = Node::builder().start().await.unwrap();
        let mirror: ActorRef<Mirror> = client.service(&address, "mirror").unwrap();
        assert_eq!(mirror.caller().await, Ok(expected), "{namespace}");
    }
}
