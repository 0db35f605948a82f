//! What becomes of tables, logs and cursors when the program changes, or when an entity is exported.

use std::time::Duration;

use actor_testkit::Network;
use distributed_actor::{
    ActorRef, Cursor, Log, MemoryStore, Node, NodeBuilder, distributed_actor,
    entities::{CursorError, Entities},
    health::ProblemKind,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::{
    bank::Account,
    chats::{Chat, OlderChat, Step, after, chat, say},
    journal::all_see,
    purses::{Purse, purse, purses},
    tripwire::{Tripwire, contains},
};

/// Returns a store in which the newer program has said four lines.
async fn rated() -> Tripwire {
    let store = Tripwire::default();
    let (node, room) = chat(store.clone()).await;
    say(&room, 1..=4).await;
    node.shutdown().await;
    store
}

/// Returns a store with the same lines in a list and in maps.
async fn plain() -> Tripwire {
    let store = Tripwire::default();
    let line = |number| json!({ "number": number, "is_rated": true, "stars": number });
    let rows = json!({ "$map": ([1, 2, 3, 4].map(|number| json!([number, line(number)]))) });
    let threads = json!({ "$map": [[0, [line(2), line(4)]], [1, [line(1), line(3)]]] });
    let state = json!({ "lines": ([1, 2, 3, 4].map(line)), "rows": rows, "threads": threads });
    let (node, _) = chat(store.clone()).await;
    node.import_entity::<Chat>("a", &json!({ "version": 1, "state": state }).to_string()).await.unwrap();
    node.shutdown().await;
    store
}

/// Runs each list of steps as a method of the older program.
async fn older(store: impl Into<Entities<OlderChat>>, methods: &[&[Step]]) -> Result<(), String> {
    let node = Node::builder().entities::<OlderChat>("Chat", store).start().await.unwrap();
    let mut result = Ok(());
    for steps in methods {
        result = result.and(node.entity::<OlderChat>("a").change(steps.to_vec()).await.map(drop));
    }
    node.shutdown().await;
    result.map_err(|error| error.to_string())
}

/// Returns the stars in the log, the table and the threads.
async fn stars(store: &Tripwire) -> [Vec<u32>; 3] {
    let (node, room) = chat(store.clone()).await;
    let Chat { lines, rows, threads, .. } = room.read().await.unwrap();
    node.shutdown().await;
    [Vec::from_iter(&lines), rows.values().collect(), threads.values().flatten().collect()]
        .map(|lines| lines.iter().map(|line| line.stars).collect())
}

async fn end(room: &ActorRef<Chat>, thread: Option<u32>) -> Cursor {
    room.after(thread, Cursor::START).await.unwrap().1
}

#[tokio::test(start_paused = true)]
async fn an_older_program_keeps_newer_fields_when_it_builds_a_collection_again_or_makes_one_of_a_map_or_a_list() {
    use Step::{Clone, FilterLog, FilterTable, Move, Say, Truncate};
    type Case<'a> = (&'a [&'a [Step]], [&'a [u32]; 3]);
    let cases: [Case<'_>; 5] = [
        (&[&[]], [&[1, 2, 3, 4], &[1, 2, 3, 4], &[2, 4, 1, 3]]),
        (&[&[FilterTable(2), FilterLog(3)]], [&[1, 2, 4], &[1, 3], &[2, 4, 1, 3]]),
        (&[&[Say(5)], &[FilterLog(2)], &[Clone], &[FilterTable(3)]], [&[1, 3, 0], &[1, 2, 4, 0], &[2, 4, 1, 3, 0]]),
        (&[&[Move(2, 2)]], [&[1, 2, 3, 4], &[1, 2, 3, 4], &[2, 4, 1, 3]]),
        (&[&[Clone, Say(5), Truncate(3)]], [&[3, 4, 0], &[1, 2, 3, 4, 0], &[2, 4, 1, 3, 0]]),
    ];
    for (methods, expected) in cases {
        for store in [rated().await, plain().await] {
            assert_eq!(older(store.clone(), methods).await, Ok(()), "{methods:?}");
            assert_eq!(stars(&store).await, expected, "{methods:?}");
        }
    }
    // As in a map or a list, it is unclear where the field belongs.
    for steps in [&[Move(2, 9)][..], &[Move(2, 9), Clone], &[FilterLog(2), Say(5)]] {
        for store in [rated().await, plain().await] {
            let before = stars(&store).await;
            let error = older(store.clone(), &[steps]).await.unwrap_err();
            assert!(error.contains("has `stars`, which this program does not know"), "{steps:?}: {error}");
            assert_eq!(stars(&store).await, before);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_removed_field_and_a_migration_reach_the_rows_and_lines_that_no_method_has_touched() {
    for migrates in [false, true] {
        for store in [rated().await, plain().await] {
            let (node, room) = chat(store.clone()).await;
            let cursors = [end(&room, None).await, end(&room, Some(1)).await];
            node.shutdown().await;
            let version = 1 + u32::from(migrates);
            if migrates {
                // A migration need not have the fields that the last program of its version has lacked.
                older(store.clone(), &[]).await.unwrap();
            }
            let chats = Entities::<OlderChat>::new(store.clone()).version(version);
            let chats = if migrates { chats.migrate(1, |old: OlderChat| old) } else { chats.remove_field("stars") };
            older(chats, &[&[Step::Say(6)]]).await.unwrap();
            let (change, entries) = store.steal("Chat", "a").await;
            assert!(!contains(&change.unwrap().record.bytes, "stars"));
            assert!(entries.len() >= 12 && !entries.iter().any(|(_, value)| contains(value, "stars")));
            let (_node, room) = chat(Entities::new(store).version(version)).await;
            assert_eq!(after(&room, None, cursors[0]).await, Ok(vec![6]));
            assert_eq!(after(&room, Some(1), cursors[1]).await, Ok(vec![]));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_cursor_outlives_unloads_if_its_log_lies_in_a_table_or_was_a_list() {
    for store in [rated().await, plain().await, plain().await.without_entries()] {
        let (node, room) = chat(Entities::new(store).idle(Duration::from_secs(1))).await;
        let of_log = end(&room, None).await;
        let of_thread = end(&room, Some(0)).await;
        let other = end(&room, Some(1)).await;
        for (steps, later) in [(vec![], vec![]), (vec![Step::Say(6)], vec![6]), (vec![Step::Truncate(1)], vec![6])] {
            sleep(Duration::from_secs(3)).await;
            if !steps.is_empty() {
                room.change(steps).await.unwrap();
                sleep(Duration::from_secs(3)).await;
            }
            assert_eq!(after(&room, None, of_log).await.as_ref(), Ok(&later));
            assert_eq!(after(&room, Some(0), of_thread).await, Ok(later));
            assert_eq!(after(&room, Some(0), other).await, Err(CursorError::OtherLog));
        }
        room.change(vec![Step::Truncate(0)]).await.unwrap();
        sleep(Duration::from_secs(3)).await;
        assert_eq!(after(&room, Some(0), of_thread).await, Err(CursorError::Truncated));
        node.shutdown().await;
    }
}

#[test]
fn the_end_of_an_empty_log_comes_before_all_lines_and_skips_none() {
    let mut log = Log::new();
    let end: Cursor = log.end().to_string().parse().unwrap();
    assert!(Cursor::START < end && end < log.push(1));
    log.push(2);
    assert_eq!(log.after(end).unwrap().len(), 2);
    log.truncate(1);
    assert_eq!(log.after(end).err(), Some(CursorError::Truncated));
}

#[test]
fn the_text_of_a_cursor_means_the_same_place_to_the_release_that_knows_no_marks() {
    let mut log: Log<_> = (0..11).collect();
    let cursor = log.push(11);
    let (id, position) = cursor.to_string().split_once('-').map(|(id, at)| (id.to_owned(), at.to_owned())).unwrap();
    // This is how that release reads and writes it.
    let passed_on = format!("{:016x}-{}", u64::from_str_radix(&id, 16).unwrap(), position.parse::<u64>().unwrap());
    assert!(passed_on.ends_with("-12") && passed_on != cursor.to_string());
    log.push(12);
    assert_eq!(log.after(passed_on.parse().unwrap()).unwrap().len(), 1);
    for text in ["0123456789aBcdeF-0", "0123456789abcdef-0000", "0123456789Abcdef-00120"] {
        assert_eq!(text.parse::<Cursor>().unwrap().to_string(), text);
    }
}

#[tokio::test(start_paused = true)]
async fn a_log_keeps_only_the_marks_of_the_lines_that_it_has() {
    let store = Tripwire::default();
    for number in 0..6 {
        older(store.clone(), &[&[Step::Say(number), Step::Truncate(2)]]).await.unwrap();
    }
    // One is for the cursor before its first line.
    assert_eq!(store.steal("Chat", "a").await.1.iter().filter(|(key, _)| key.len() == 24).count(), 3);
}

#[tokio::test(start_paused = true)]
async fn cursors_stay_valid_through_an_export_and_an_import_unless_their_lines_were_edited() {
    let (from, original) = chat(MemoryStore::new()).await;
    original.change(vec![Step::Say(1), Step::Say(2), Step::Say(4), Step::Bookmark]).await.unwrap();
    let of_thread = end(&original, Some(0)).await;
    original.change(vec![Step::Say(6), Step::Truncate(2)]).await.unwrap();
    let mut json: Value = serde_json::from_str(&from.export_entity::<Chat>("a").await.unwrap().unwrap()).unwrap();
    let later = say(&original, [7]).await;
    for store in [Tripwire::default(), Tripwire::default().without_entries()] {
        let (to, copy) = chat(store).await;
        to.import_entity::<Chat>("a", &format!("{json:#}")).await.unwrap();
        say(&copy, [8, 9]).await;
        assert_eq!(after(&copy, None, copy.read().await.unwrap().bookmark).await, Ok(vec![6, 8, 9]));
        assert_eq!(after(&copy, Some(0), of_thread).await, Ok(vec![6, 8]));
        assert_eq!(after(&copy, None, later).await, Err(CursorError::OtherLog));
    }
    json["state"]["lines"]["$log"].as_array_mut().unwrap().reverse();
    from.import_entity::<Chat>("a", &json.to_string()).await.unwrap();
    assert_eq!(after(&original, None, original.read().await.unwrap().bookmark).await, Err(CursorError::OtherLog));
    assert_eq!(after(&original, Some(0), of_thread).await, Ok(vec![6]));
    json["cursors"] = json!({ "any": 1 });
    assert!(from.import_entity::<Chat>("a", &json.to_string()).await.unwrap_err().to_string().contains("`cursors`"));
}

#[tokio::test(start_paused = true)]
async fn an_imported_entity_expires_like_one_that_was_changed() {
    let (node, _) = chat(Entities::new(MemoryStore::new()).expire_after(Duration::from_mins(10))).await;
    node.import_entity::<Chat>("a", r#"{"version": 1, "state": {}}"#).await.unwrap();
    for (seconds, is_stored) in [(590, true), (20, false)] {
        sleep(Duration::from_secs(seconds)).await;
        assert_eq!(node.entity_keys::<Chat>("").next().await.is_some(), is_stored);
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_that_changes_nothing_stores_nothing() {
    let store = Tripwire::default();
    let (_node, room) = chat(Entities::new(store.clone()).expire_after(Duration::from_mins(10))).await;
    room.change(vec![Step::FilterTable(2), Step::Truncate(0)]).await.unwrap();
    let node = purses(store.clone()).await;
    purse(&node, "anna").add(0).await.unwrap();
    assert_eq!(store.seen(|seen| seen.writes), 0);
    say(&room, [1]).await;
    assert_eq!(room.read().await.unwrap().rows.len(), 1);

    // The result of a call is no state. A method that posts has changed something.
    purse(&node, "anna").add(0).exactly_once().await.unwrap();
    purse(&node, "ben").meet(None, None, Some(purse(&node, "carla"))).await.unwrap();
    for (key, is_new) in [("anna", true), ("ben", false)] {
        assert_eq!(node.entity::<Purse>(key).is_new().await, Ok(is_new), "{key}");
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Moved {}

#[distributed_actor(name = "former::module::Chat")]
impl Moved {
    #[distributed]
    fn rest(&self) {}
}

#[tokio::test(start_paused = true)]
async fn states_under_a_name_that_no_member_hosts_are_reported() {
    let network = Network::seeded(1);
    let store = MemoryStore::new();
    let (node, room) = chat(store.clone()).await;
    say(&room, [1]).await;
    node.shutdown().await;
    let member = |builder: NodeBuilder| builder.join(["sim://node0"]);
    let renamed = network.node_with(|builder| member(builder).entities::<Account>("Account", store.clone())).await;
    let moved =
        network.node_with(|builder| member(builder).entities::<Moved>("former::module::Chat", store.clone())).await;
    all_see([&renamed, &moved], 2).await;
    sleep(Duration::from_secs(1)).await;
    for (node, advice) in [(&renamed, r#"(name = "Chat")"#), (&moved, r#"without `name = "former::module::Chat"`"#)] {
        let [problem] = &node.health()[..] else { panic!("{:?}", node.health()) };
        assert!(problem.kind == ProblemKind::UnclaimedStates && problem.message.contains(advice), "{problem}");
        assert!(node.is_ready());
    }
    let host = network.node_with(|builder| member(builder).entities::<Chat>("Chat", store.clone())).await;
    all_see([&renamed, &moved, &host], 3).await;
    sleep(Duration::from_secs(1)).await;
    assert_eq!([renamed.health(), moved.health(), host.health()], [[], [], []]);
}
