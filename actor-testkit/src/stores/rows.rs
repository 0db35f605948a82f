//! The cases for claims, changes and reminders.

use std::sync::Arc;

use actor_entity::{Change, Claim, Claimed, EntityId, Saved, StateStore};

use super::requests::{A, B, C, claim, record, release, save, won};

#[doc(hidden)]
pub async fn a_new_entity_has_no_state_and_a_saved_one_has_its_latest(store: Arc<dyn StateStore>) {
    let id = EntityId::new("room", "1");
    let (epoch, none) = won(claim(&*store, A, &id, None).await);
    assert_eq!(none, None);
    for text in ["first", "second"] {
        assert_eq!(save(&*store, &id, epoch, record(text, Some(5))).await, Saved::Written);
    }
    release(&*store, &id, epoch).await;
    assert_eq!(won(claim(&*store, B, &id, None).await).1, Some(record("second", Some(5))));
}

#[doc(hidden)]
pub async fn a_former_owner_can_neither_save_nor_release(store: Arc<dyn StateStore>) {
    let id = EntityId::new("room", "1");
    let (first, _) = won(claim(&*store, A, &id, None).await);
    save(&*store, &id, first, record("a", None)).await;
    let (second, found) = won(claim(&*store, B, &id, Some(first)).await);
    assert_eq!(found, Some(record("a", None)));
    assert_eq!(save(&*store, &id, first, record("stale", Some(1))).await, Saved::Fenced);
    release(&*store, &id, first).await;
    assert_eq!(claim(&*store, C, &id, None).await, Claimed::Held { epoch: second, owner: B });
    assert_eq!(store.due(u64::MAX - 1, 10).await.unwrap(), []);
    assert_eq!(won(claim(&*store, C, &id, Some(second)).await).1, Some(record("a", None)));
}

#[doc(hidden)]
pub async fn an_entity_with_an_owner_is_taken_over_only_by_its_epoch(store: Arc<dyn StateStore>) {
    let id = EntityId::new("room", "1");
    let (first, _) = won(claim(&*store, A, &id, None).await);
    // This also holds for the owner itself.
    assert_eq!(claim(&*store, A, &id, None).await, Claimed::Held { epoch: first, owner: A });
    let (second, _) = won(claim(&*store, A, &id, Some(first)).await);
    assert_eq!(claim(&*store, B, &id, Some(first)).await, Claimed::Held { epoch: second, owner: A });
    won(claim(&*store, B, &id, Some(second)).await);
}

#[doc(hidden)]
pub async fn epochs_rise_even_after_a_release(store: Arc<dyn StateStore>) {
    let id = EntityId::new("room", "1");
    let mut last = None;
    for owner in [A, B, A] {
        let (epoch, _) = won(claim(&*store, owner, &id, last).await);
        assert!(Some(epoch) > last);
        last = Some(epoch);
        release(&*store, &id, epoch).await;
    }
}

#[doc(hidden)]
pub async fn each_row_of_a_batch_has_its_own_result(store: Arc<dyn StateStore>) {
    let ids: Vec<_> = (0..300).map(|n| EntityId::new("row", &n.to_string())).collect();
    let claims = ids.iter().map(|id| Claim { id: id.clone(), replaces: None }).collect();
    let epochs: Vec<_> = store.claim(A, claims).await.unwrap().into_iter().map(|claimed| won(claimed).0).collect();
    let changes = ids.iter().zip(&epochs).enumerate().map(|(n, (id, epoch))| {
        let epoch = if n % 3 == 0 { epoch.saturating_add(1) } else { *epoch };
        Change { id: id.clone(), epoch, record: record(&n.to_string(), None) }
    });
    let results = store.save(changes.collect()).await.unwrap();
    let expected: Vec<_> = (0..300).map(|n| if n % 3 == 0 { Saved::Fenced } else { Saved::Written }).collect();
    assert_eq!(results, expected);
    let claims = ids.iter().zip(&epochs).map(|(id, epoch)| Claim { id: id.clone(), replaces: Some(*epoch) }).collect();
    for (n, claimed) in store.claim(B, claims).await.unwrap().into_iter().enumerate() {
        let saved = if n % 3 == 0 { None } else { Some(record(&n.to_string(), None)) };
        assert_eq!(won(claimed).1, saved);
    }
}

#[doc(hidden)]
pub async fn one_claimer_wins_each_epoch(store: Arc<dyn StateStore>) {
    let id = EntityId::new("room", "1");
    let mut last = None;
    for _ in 0..20 {
        let claimers = [A, B, C].map(|owner| {
            let store = store.clone();
            let id = id.clone();
            tokio::spawn(async move { claim(&*store, owner, &id, last).await })
        });
        let mut winners = Vec::new();
        for claimer in claimers {
            if let Claimed::Won { epoch, .. } = claimer.await.unwrap() {
                winners.push(epoch);
            }
        }
        assert_eq!(winners.len(), 1);
        assert!(Some(winners[0]) > last);
        last = Some(winners[0]);
    }
}

#[doc(hidden)]
pub async fn reminders_are_found_in_the_order_of_their_time(store: Arc<dyn StateStore>) {
    let early = EntityId::new("clock", "early");
    let late = EntityId::new("clock", "late");
    let (early_epoch, _) = won(claim(&*store, A, &early, None).await);
    let (late_epoch, _) = won(claim(&*store, A, &late, None).await);
    save(&*store, &late, late_epoch, record("", Some(200))).await;
    save(&*store, &early, early_epoch, record("", Some(100))).await;
    assert_eq!(store.due(99, 10).await.unwrap(), []);
    assert_eq!(store.due(200, 10).await.unwrap(), [early.clone(), late.clone()]);
    assert_eq!(store.due(200, 1).await.unwrap(), std::slice::from_ref(&early));
    save(&*store, &early, early_epoch, record("", Some(300))).await;
    assert_eq!(store.due(200, 10).await.unwrap(), std::slice::from_ref(&late));
    save(&*store, &late, late_epoch, record("", None)).await;
    assert_eq!(store.due(299, 10).await.unwrap(), []);
}

#[doc(hidden)]
pub async fn pages_have_each_due_entity_of_a_kind_once(store: Arc<dyn StateStore>) {
    // Several have the same time, and the name of one kind begins with the other's.
    let time_of = |number: u64| 100 - number / 5;
    for kind in ["page", "pages"] {
        for number in 0..25 {
            let id = EntityId::new(kind, &number.to_string());
            let (epoch, _) = won(claim(&*store, A, &id, None).await);
            save(&*store, &id, epoch, record("", Some(1))).await;
            save(&*store, &id, epoch, record("", Some(time_of(number)))).await;
        }
    }
    let mut found = Vec::<u64>::new();
    let mut after = None;
    for _ in 0..200 {
        let page = store.due_of_kind("page", 99, after, 3).await.unwrap();
        found.extend(page.ids.iter().filter(|id| id.kind() == "page").map(|id| id.key().parse::<u64>().unwrap()));
        after = page.next;
        if after.is_none() {
            break;
        }
    }
    assert_eq!(after, None, "the pages have no end");
    assert!(found.is_sorted_by_key(|number| time_of(*number)), "{found:?}");
    found.sort_unstable();
    assert_eq!(found, (5..25).collect::<Vec<_>>());
}

#[doc(hidden)]
pub async fn keys_may_be_any_text(store: Arc<dyn StateStore>) {
    let keys = ["", "/", "ä ö\n", "a'b\"c", "%", "𝛼", "a", "A"];
    let ids = || keys.map(|key| EntityId::new("text", key));
    for id in ids() {
        let (epoch, _) = won(claim(&*store, A, &id, None).await);
        save(&*store, &id, epoch, record(id.key(), Some(1))).await;
        release(&*store, &id, epoch).await;
    }
    for id in ids() {
        assert_eq!(won(claim(&*store, A, &id, None).await).1, Some(record(id.key(), Some(1))));
    }
    let mut due = store.due(1, 100).await.unwrap();
    due.sort_unstable();
    let mut expected = ids();
    expected.sort_unstable();
    assert_eq!(due, expected);
}
