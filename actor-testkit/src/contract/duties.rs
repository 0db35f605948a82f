//! The duty of an actor system that each case tests, for the text of its failure.

/// Returns what a system must do to pass the case with this name.
pub(super) fn duty(case: &str) -> Option<&'static str> {
    DUTIES.iter().find(|(_, cases)| cases.split_whitespace().any(|known| known == case)).map(|(duty, _)| *duty)
}

/// Returns a second cause of failure, for the cases that wait for the end of an actor whose id they have resolved.
pub(super) fn other_cause(case: &str) -> Option<&'static str> {
    let cause = " The case also fails if `ActorSystem::hold` keeps an actor alive for a reference from `ActorRef::resolve`. If \
                 `a_resolved_reference_keeps_nothing_alive` fails, too, mend that first.";
    if END_RESOLVED_ACTORS.split_whitespace().any(|known| known == case) { Some(cause) } else { None }
}

const END_RESOLVED_ACTORS: &str = "an_actor_ends_when_its_last_local_reference_goes a_queued_call_keeps_its_actor_alive
    a_child_lives_as_long_as_its_parent a_stale_reference_never_reaches_a_new_actor
    an_argument_lives_until_its_call_has_ended an_id_resolves_to_its_actor_where_that_lives
    an_ended_actor_is_refused_where_it_lived elsewhere_the_first_call_says_that_an_actor_has_ended
    the_systems_failure_is_not_the_methods_error a_reference_to_an_ended_actor_arrives
    a_reference_kept_from_a_message_keeps_a_local_actor_alive an_actor_ends_when_no_system_refers_to_it";

/// Each duty, and the names of its cases.
const DUTIES: &[(&str, &str)] = &[
    (
        "`ActorSystem::assign_id` must return an id that no actor of any node has had before.",
        "ids_are_never_given_twice a_stale_reference_never_reaches_a_new_actor",
    ),
    (
        "`ActorSystem::actor_ready` must register the actor before it returns, so that calls from other nodes find it.",
        "an_actor_can_be_called_as_soon_as_there_is_a_reference",
    ),
    (
        "`ActorSystem::resign_id` must forget the id, also if `actor_ready` was never called for it. From then on, \
         `resolve` on the actor's own node and `remote_call` on the others must fail with `SystemError::UnknownActor`, \
         whose `actor` is the id as printed.",
        "a_failed_start_leaves_nothing_behind a_start_that_panics_leaves_nothing_behind
         an_ended_actor_is_refused_where_it_lived elsewhere_the_first_call_says_that_an_actor_has_ended
         the_systems_failure_is_not_the_methods_error a_reference_to_an_ended_actor_arrives",
    ),
    (
        "`ActorSystem::actor_ready` must keep only the weak reference, so that an actor ends with its last reference. \
         Keep no `AnyLocal` and no arguments after a call was passed to `execute_distributed_target`. Calls of an actor \
         that has ended must fail with `SystemError::UnknownActor`.",
        "an_actor_ends_when_its_last_local_reference_goes a_weak_reference_keeps_nothing_alive
         dropping_a_proxy_changes_nothing a_child_lives_as_long_as_its_parent an_argument_lives_until_its_call_has_ended
         a_queued_cast_keeps_its_actor_alive a_reference_kept_from_a_message_keeps_a_local_actor_alive
         an_actor_ends_when_no_system_refers_to_it",
    ),
    (
        "`ActorSystem::hold` is also called for a reference that `ActorRef::resolve` makes from an id, and must then keep \
         nothing alive. Only a reference that has come in a message may: for that one, `DecodeContext::current()` is `Some`. \
         The table of `actor_ready` must not keep the actor either.",
        "a_resolved_reference_keeps_nothing_alive",
    ),
    (
        "A system must keep working while any clone of it exists, because each reference has one.",
        "a_proxy_keeps_its_system_alive",
    ),
    (
        "`ActorSystem::remote_stop` must stop the actor, and `remote_terminated` must report how it ended, or \
         `NoSuchActor`. If the system supports neither, set `SystemUnderTest::ENDS_ACTORS_REMOTELY` to `false`.",
        "an_actor_can_be_stopped_from_elsewhere",
    ),
    (
        "`ActorSystem::resolve` must return the local actor for an id of its own node, and `None` for an id of another \
         node that it knows. If it returns `None` for both, set `SystemUnderTest::RESOLVES_LOCALLY` to `false`.",
        "an_id_resolves_to_its_actor_where_that_lives elsewhere_an_id_resolves_to_a_proxy
         a_reference_that_comes_home_is_local when_local_runs_where_the_actor_lives",
    ),
    (
        "`ActorSystem::resolve` must fail for an id of a node that it does not know, with an error whose outcome is \
         `NotExecuted`, such as `SystemError::UnknownNode`.",
        "an_id_of_an_unknown_node_is_refused",
    ),
    (
        "`ActorSystem::resolve` must fail with `SystemError::WrongType` if `AnyLocal::downcast` returns `None`. Its \
         `actor` is the id as printed, and `expected` is `type_name::<A>()`.",
        "an_id_of_another_type_is_refused_where_its_actor_lives",
    ),
    (
        "`Eq`, `Ord`, `Hash` and `Display` of `ActorSystem::ActorId` must agree on all nodes.",
        "references_are_equal_when_their_ids_are",
    ),
    (
        "`ActorSystem::execute` must run each task, and `sleep_until` must end at its deadline. The runtime does the \
         rest of a local call by itself.",
        "when_local_waits_for_its_turn a_local_call_is_not_encoded a_local_call_ends_at_its_deadline
         a_local_method_continues_after_its_call_was_dropped",
    ),
    (
        "`ActorSystem::remote_call` must take the method's name and all recorded arguments to \
         `execute_distributed_target` on the actor's node, exactly once, and return the reply to this very call. \
         `InvocationDecoder::next_argument` must return the arguments in the order in which they were recorded.",
        "arguments_and_results_arrive_as_they_were a_method_may_take_and_return_nothing
         a_call_does_nothing_until_it_is_awaited a_fn_and_an_async_fn_are_called_alike each_reply_finds_its_own_call",
    ),
    (
        "`ActorSystem::remote_call` and `remote_call_void` must send at their first poll, and the receiving node must \
         pass calls to `execute_distributed_target` in that order, without waiting for earlier replies. What \
         `ResultHandler::on_failure` receives must reach the caller unchanged.",
        "calls_of_one_caller_arrive_in_order a_queued_call_keeps_its_actor_alive a_panic_answers_the_calls_behind_it
         calls_that_wait_for_a_stopped_actor_are_answered",
    ),
    (
        "`ActorSystem::remote_call_void` must return once the message is handed over. The method must run even though \
         no caller waits for it, and its result or failure must not affect other calls.",
        "a_one_way_call_arrives a_one_way_call_does_not_wait_for_the_method a_panic_in_a_one_way_call_ends_only_its_actor",
    ),
    (
        "`ActorSystem::remote_call` must send `call.header_with_types(..)` with the arguments. The receiving node must pass \
         `IncomingCall::from(header)` to `execute_distributed_target`. The header has the timeout, the trace, and the \
         chain of calls by which deadlocks are found.",
        "the_trace_travels_with_a_call the_chain_of_calls_travels_with_a_call a_cycle_of_calls_is_answered
         a_deadline_bounds_the_calls_that_the_method_makes a_call_without_a_timeout_has_one
         a_remote_method_is_given_up_at_its_deadline",
    ),
    (
        "What `ResultHandler::on_throw` receives must be decoded with `Reply::decode_error`, and \
         `ActorSystem::remote_call` must return it as `CallError::Actor`.",
        "the_methods_own_error_keeps_its_type",
    ),
    (
        "What `ResultHandler::on_failure` receives must reach the caller unchanged: `ActorSystem::remote_call` must \
         return it as `CallError::System`, and `SystemUnderTest::cause` must find it in the system's error.",
        "a_method_of_another_type_is_answered_as_unknown a_panic_is_answered_and_ends_only_its_actor
         a_panic_after_an_await_is_answered an_argument_that_panics_when_it_is_read_is_answered",
    ),
    (
        "`InvocationDecoder::next_argument` must fail with the text of the codec's error. The `BadArguments` that \
         `ResultHandler::on_failure` receives then must reach the caller unchanged.",
        "an_argument_that_cannot_be_read_is_answered",
    ),
    (
        "If an argument cannot be encoded, `InvocationEncoder::record_argument` must fail with \
         `SystemError::Unencodable`. The runtime fills in its `method`, unless the system has an error type of its own. \
         Such a system learns the method in `ActorSystem::make_invocation_encoder_for`.",
        "an_argument_that_cannot_be_written_is_not_sent",
    ),
    (
        "If encoding a result fails or panics, `ResultHandler::on_return` must send the caller an error whose outcome is \
         `Executed`. Encode it with `encode_result`, which returns that error in both cases.",
        "a_result_that_cannot_be_written_is_answered a_result_that_panics_when_it_is_written_is_answered",
    ),
    (
        "If `Reply::decode_value` fails, `ActorSystem::remote_call` must return `SystemError::BadReply`, with \
         `method.name()` and the text of the codec's error.",
        "a_result_that_cannot_be_read_is_a_bad_reply",
    ),
    (
        "References travel as their ids, so `ActorSystem::ActorId` must be serializable, and enough for `resolve` on any \
         node that receives it. `InvocationDecoder::next_argument` and `ActorSystem::remote_call` must decode with a \
         `DecodeContext` of the receiving system. A `Codec` of your own must decode within `DecodeContext::scope`.",
        "a_reference_can_be_called_by_the_actor_that_receives_it references_travel_in_lists_and_options
         references_travel_in_structs a_result_may_be_a_reference a_reference_goes_over_three_systems
         a_call_is_relayed_over_three_systems",
    ),
    (
        "`ActorSystem::remote_call` must send `call.header_with_types(..)`, and wait without blocking its thread. The runtime then \
         ends the call at its deadline. A system that ends it by itself must return `call.deadline_passed(..)`, and one \
         that sets `ENFORCES_DEADLINES` has to.",
        "a_remote_call_ends_at_its_deadline a_call_that_waits_for_its_turn_ends_at_its_deadline
         a_call_without_time_does_not_run",
    ),
    (
        "If the future of `ActorSystem::remote_call` is dropped, the receiving node must cancel the `CancelToken` that \
         `execute_distributed_target` has returned, and do nothing else to the call.",
        "a_dropped_remote_call_is_cancelled a_method_that_completes_runs_on_in_any_case
         calls_that_were_given_up_free_their_places",
    ),
    (
        "`ActorSystem::execute` must run a task, and `sleep_until` must end, also for a thread without a runtime. The \
         defaults do.",
        "a_message_from_a_plain_thread_runs a_call_from_a_plain_thread_ends_at_its_deadline",
    ),
    (
        "What `ResultHandler::on_failure` receives must reach the caller unchanged. It has the text of a panic only with \
         `Settings::send_panic_text`.",
        "the_text_of_a_panic_stays_on_its_system",
    ),
    (
        "`ActorSystem::execute` must run each task, and `actor_ready` must register each kind of actor. The runtime does \
         the rest.",
        "a_system_can_wait_for_room_in_a_mailbox a_stream_arrives_or_its_method_does_not_run
         a_pool_and_a_cloned_server_serve_other_systems a_shutdown_runs_what_was_accepted",
    ),
    (
        "`ActorSystem::remote_terminated` must not complete while the actor lives. A system that cannot watch keeps the \
         default.",
        "a_link_ends_no_actor_while_both_live",
    ),
    (
        "`ActorSystem::remote_link` must pass each signal to `AnyLocal::link_signal`, in order. If the system does not, \
         leave `SystemUnderTest::LINKS_ACTORS_REMOTELY` at `false`.",
        "a_link_works_in_both_directions",
    ),
    (
        "`ActorSystem::reference_encoded` must keep the actor alive until the receiver's `hold` takes over, and dropping \
         that `Hold` must release it. If the system does not, leave `SystemUnderTest::KEEPS_ACTORS_FOR_REFERENCES` at `false`.",
        "a_returned_reference_keeps_its_actor_alive",
    ),
    (
        "The receiver of one-way messages must wait for `AnyLocal::room`, and `ActorSystem::remote_call_void` must then \
         wait, or fail with `SystemError::Overloaded`. If the system does not, leave `SystemUnderTest::SLOWS_SENDERS` at `false`.",
        "a_full_mailbox_slows_its_senders",
    ),
    (
        "`ActorSystem::remote_pull` must carry its bytes to `serve_pull`, and the result back. `reference_encoded` and `hold` \
         must keep the stream's source alive, and release it when the `Hold` is dropped. If the system carries no streams, set \
         `SystemUnderTest::CARRIES_STREAMS` to `false`.",
        "a_stream_goes_there_and_back an_empty_stream_ends
         an_item_does_not_wait_for_the_next_one the_error_of_a_source_follows_its_items
         a_reader_slows_its_source_and_drops_it references_in_items_keep_their_actors_alive
         a_stream_goes_over_three_systems",
    ),
    (
        "A system must treat an actor as unknown if `AnyLocal::is_local_only`, and another system asks to stop or to watch it. \
         The source of a stream is such an actor, so any peer could otherwise end the stream.",
        "another_system_cannot_stop_an_actor_that_is_local_only",
    ),
];
