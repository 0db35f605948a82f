//! A seeded simulation of one client, whose references, connections, traffic and troubles are all drawn at random.
//!
//! `plan.rs` draws a run and `settings.rs` its limits. `world.rs` has its servers, `traffic.rs` its client, and `rules.rs` what
//! must hold. `replica_rules.rs` has that for replicas. `interceptors.rs` adds code around the calls.

mod interceptors;
mod parting;
mod plan;
mod replica_rules;
mod rules;
mod settings;
mod traffic;
mod world;

use distributed_actor::Limits;

pub(crate) use self::plan::one_of;
use self::{interceptors::Manners, plan::Plan, rules::Verdict, traffic::History, world::World};

#[test]
fn messages_run_once_and_in_order_and_calls_succeed_again() {
    check(actor_testkit::seeds(1500));
}

#[test]
fn the_same_holds_with_other_settings() {
    check_with(actor_testkit::seeds(1500), settings::draw, rules::check);
}

#[test]
fn results_are_true_and_losses_are_reported_with_too_little_time() {
    check_with(actor_testkit::seeds(60), settings::draw_hasty, rules::check_truth);
}

#[test]
fn replicas_repeat_only_idempotent_calls_and_their_results_are_true() {
    let plans = |count| actor_testkit::seeds(count).map(Plan::draw_replicas);
    check_plans(plans(600), |_| Default::default(), replica_rules::check);
    check_plans(plans(300), settings::draw, replica_rules::check_truth);
    check_plans(plans(60), settings::draw_hasty, replica_rules::check_truth);
}

#[test]
fn interceptors_that_wait_change_no_rule() {
    let plans = actor_testkit::seeds(200).map(|seed| Plan { interceptors: Some(Manners::Orderly), ..Plan::draw(seed) });
    check_plans(plans, |_| Default::default(), rules::check);
}

#[test]
fn careless_interceptors_neither_repeat_a_call_nor_hide_that_it_ran() {
    let plans = actor_testkit::seeds(150).map(Plan::draw).chain(actor_testkit::seeds(50).map(Plan::draw_replicas));
    let plans = plans.map(|plan| Plan { interceptors: Some(Manners::Careless), ..plan });
    check_plans(plans, |_| Default::default(), interceptors::check_truth);
}

#[test]
fn a_flood_that_crosses_a_goodbye_after_a_short_drain_is_reported() {
    check_with([47, 57, 79, 276], settings::draw_hasty, rules::check_truth);
}

#[test]
fn a_slow_dial_to_a_host_keeps_connections_bounded() {
    check([1_683_096_170]);
}

#[test]
fn a_restart_behind_a_host_name_keeps_dials_bounded() {
    check([1_683_096_346]);
}

#[test]
fn two_dials_of_one_search_keep_connections_bounded() {
    check([1_294_281_306]);
}

#[test]
fn messages_to_an_entity_outlast_a_drain_and_a_long_pause() {
    check_with([200_553], settings::draw, rules::check);
}

#[test]
fn a_shutdown_waits_for_a_message_behind_a_long_flood_of_quick_calls() {
    check_with([1_832_661_006], settings::draw, rules::check);
}

#[test]
fn lowered_pauses_keep_dials_bounded() {
    check_with([300_327, 400_282, 400_519, 400_589], settings::draw, rules::check);
}

#[test]
fn a_long_dial_for_a_crashed_server_behind_a_load_balancer_ends() {
    check_with([1_599_188_761], settings::draw, rules::check);
}

#[test]
fn a_long_dial_for_a_crashed_server_of_a_host_with_a_silent_address_ends() {
    check_with([1_530_417_543], settings::draw, rules::check);
}

#[test]
fn a_connection_outlasts_a_stall_whose_pings_exceed_a_lowered_limit() {
    check_with([2_055_948_558], settings::draw, rules::check);
}

fn check(seeds: impl IntoIterator<Item = u64>) {
    check_with(seeds, |_| Default::default(), rules::check);
}

/// `limits` returns those of the client, and those of the servers.
fn check_with(
    seeds: impl IntoIterator<Item = u64>,
    limits: fn(&Plan) -> [Limits; 2],
    rules: fn(&Plan, &History) -> Verdict,
) {
    check_plans(seeds.into_iter().map(Plan::draw), limits, rules);
}

fn check_plans(
    plans: impl Iterator<Item = Plan>,
    limits: fn(&Plan) -> [Limits; 2],
    rules: fn(&Plan, &History) -> Verdict,
) {
    let broken = plans.filter_map(|plan| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
        let seed = plan.seed;
        let limits = limits(&plan);
        let changes = limits.each_ref().map(settings::changes);
        let history = runtime.block_on(async { traffic::run(&World::start(&plan, limits).await).await });
        rules(&plan, &history).err().map(|rule| format!("seed {seed}: {rule}\n  {plan:?}\n  {changes:?}"))
    });
    let broken: Vec<_> = broken.collect();
    assert!(broken.is_empty(), "{} runs broke a rule:\n{}", broken.len(), broken.join("\n"));
}
