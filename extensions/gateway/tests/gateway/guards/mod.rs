//! Every way in passes the same guards. `SECURITY.md` lists those that do not.

mod clients;
mod site;
mod start;
mod subscriptions;

use futures::StreamExt as _;

use self::{
    clients::{Client, Refusal, Way},
    site::{Guard, Place, Site},
};

#[derive(Debug, Clone, Copy)]
struct Cell {
    client: Client,
    way: Way,
    place: Place,
    guard: Guard,
}

/// The first two columns of a line of the table in `SECURITY.md`, and the cells that it stands for.
type Exception = (&'static str, fn(Cell) -> bool);

const EXCEPTIONS: [Exception; 4] = [
    ("| any, through a gateway | `admit` and `authorize` of the gateway's own node |", |cell| {
        cell.client.is_of_gateway()
            && cell.place == Place::Host
            && matches!(cell.guard, Guard::Admit | Guard::Authorize)
    }),
    ("| a watch | interceptors, `admit` |", |cell| {
        cell.way == Way::Watch && matches!(cell.guard, Guard::Owner | Guard::LoginAndOwner | Guard::Admit)
    }),
    ("| a watch or a callback, over a connection without a user | a logout |", |cell| {
        let is_dismissed_by_watched_node =
            matches!((cell.place, cell.guard), (Place::Host, Guard::Logout) | (Place::Front, Guard::LogoutAtHost));
        cell.way == Way::Watch && is_dismissed_by_watched_node
    }),
    ("| a live value, through another node | a logout at the entity's node alone |", |cell| {
        cell.way == Way::Subscription && cell.guard == Guard::LogoutAtHost
    }),
];

/// Lets Ben try to reach Anna's account.
async fn try_as_ben(Cell { client, way, place, guard }: Cell) -> Result<(), Refusal> {
    let site = Site::start(place, guard).await;
    // She shows that the way works, and leaves shared reads for him to join.
    let mut annas = None;
    if !matches!(guard, Guard::Authorize | Guard::Lists) {
        annas = Some(client.open(&site, way, "anna").await.expect("Anna is refused"));
    }
    let mut bens = client.open(&site, way, "ben").await?;
    if guard == Guard::Logout {
        site.log_out("ben");
        if !way.lasts() {
            bens = client.open(&site, way, "ben").await?;
        }
    }
    if guard == Guard::LogoutAtHost {
        site.host.dismiss_user("ben");
    }
    if !way.lasts() {
        return Ok(());
    }
    site.change().await;
    if let Some(annas) = &mut annas {
        assert_eq!(annas.next().await, Some(Ok(())), "Anna has lost her stream");
    }
    bens.next().await.expect("his stream has ended without an error")
}

#[tokio::test]
async fn each_way_in_is_refused_by_each_guard_or_stands_in_the_table() {
    let mut wrong = Vec::new();
    for client in Client::ALL {
        for &way in client.ways() {
            for place in [Place::Host, Place::Front] {
                for guard in Guard::ALL {
                    // The host has no login of its own to refuse later calls with.
                    if guard == Guard::LogoutAtHost && (place == Place::Host || !way.lasts()) {
                        continue;
                    }
                    let cell = Cell { client, way, place, guard };
                    let may_pass = guard == Guard::None || EXCEPTIONS.iter().any(|(_, covers)| covers(cell));
                    let tried = tokio::spawn(site::soon(try_as_ben(cell))).await;
                    if !tried.as_ref().is_ok_and(|result| result.is_ok() == may_pass) {
                        wrong.push(format!("{cell:?}: {tried:?}"));
                    }
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");

    let page = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../SECURITY.md")).unwrap();
    let (_, table) = page.split_once("| way in | is not checked by | reason |").unwrap();
    let lines: Vec<_> = table.lines().skip(2).take_while(|line| line.starts_with('|')).collect();
    assert_eq!(lines.len(), EXCEPTIONS.len());
    for (line, (start, _)) in lines.iter().zip(EXCEPTIONS) {
        assert!(line.starts_with(start), "{line}");
    }
}
