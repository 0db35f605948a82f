//! The list of all tests, and the macros that generate them.

/// Generates the tests that every transport must pass: about ninety, in modules by theme.
///
/// What does not depend on the transport, such as the errors of methods, is in [`system_contract!`](crate::system_contract!).
///
/// They need only the transport and the testkit. Put the macro into a test file of its own in the crate of the
/// transport.
///
/// ```
/// use actor_testkit::conformance;
/// use transport_memory::MemoryTransport;
///
/// // Nodes listen at `mem://` and a name.
/// conformance!(MemoryTransport::new());
/// # fn main() {}
/// ```
///
/// The argument is any expression for a [`Transport`](actor_transport::Transport), such as the name of a unit struct.
/// It is evaluated once for each test. Other forms:
///
/// - If listeners need another kind of address than `scheme://name`, pass it:
///   `conformance!(TcpTransport::new(), at = "tcp://127.0.0.1:0")`.
/// - If a value is not enough, for example because nodes need certificates, pass a
///   [`TransportUnderTest`](crate::TransportUnderTest): `conformance!(fixture = Certified::new())`.
///
/// Attributes come first, and apply to each test:
/// `conformance!(#[ignore = "needs a server"] fixture = Server::start())`.
///
/// Each failure of the tests named `streams` says within seconds which method did what, and what it must do. Mend those
/// first. If the transport needs more than 2 s for a step, raise [`patience`](crate::TransportUnderTest::patience).
///
/// Each test has a runtime with two threads and takes some milliseconds, a few up to two seconds. After each test, no
/// connection and no task may be left, and callers must have been told the truth (see [`Ledger`](crate::Ledger)).
#[macro_export]
macro_rules! conformance {
    ($(#[$attribute:meta])* fixture = $subject:expr $(,)?) => {
        $crate::__conformance_cases!(__conformance_tests { $(#[$attribute])* } { $subject });
    };
    ($(#[$attribute:meta])* $transport:expr, at = $address:expr $(,)?) => {
        $crate::conformance!($(#[$attribute])* fixture = $crate::conformance::Plain::at($transport, $address));
    };
    ($(#[$attribute:meta])* $transport:expr $(,)?) => {
        $crate::conformance!($(#[$attribute])* fixture = $crate::conformance::Plain::new($transport));
    };
}

/// Passes the list of all cases to another macro.
#[doc(hidden)]
#[macro_export]
macro_rules! __conformance_cases {
    ($macro:ident $($arguments:tt)*) => {
        $crate::$macro! {
            $($arguments)*;
            streams {
                an_address_can_be_listened_on_and_connected_to
                both_ends_say_alike_what_the_connection_proves
                bytes_arrive_in_order_both_ways_at_once
                thousands_of_small_pieces_arrive_as_one_stream
                a_piece_of_megabytes_arrives_whole
                pieces_of_nothing_are_passed_over
                a_receiver_that_does_not_read_holds_its_sender_up
                data_added_while_a_send_is_blocked_is_sent_after_it
                an_end_is_seen_behind_all_that_was_sent
                an_end_that_is_dropped_is_noticed_by_a_reader
                a_receiver_that_waits_is_woken_by_the_end
                an_end_that_is_dropped_is_noticed_by_a_writer
                connecting_to_an_address_without_a_listener_fails
                an_address_can_be_reused_after_its_listener_was_dropped
                connections_do_not_hold_one_another_up
                many_connect_at_once
                accepting_a_connection_does_not_wait_for_earlier_handshakes
                an_accept_that_is_dropped_loses_no_connection
                a_connect_that_is_dropped_leaves_nothing
            }
            calls {
                a_call_returns_what_the_method_returns
                a_cast_to_a_stopped_actor_is_a_dead_letter_on_the_actors_node
                an_actor_is_found_by_its_name
                watchers_are_notified_when_an_actor_terminates
                calls_go_both_ways_at_once
            }
            order {
                calls_arrive_in_the_order_of_their_first_poll
                calls_and_casts_to_one_actor_arrive_in_order
                a_small_call_waits_behind_a_large_one_to_the_same_actor
                a_small_call_passes_large_ones_to_other_actors
                calls_of_two_nodes_do_not_mix_their_own_order
                a_busy_actor_holds_up_its_own_calls_alone
            }
            deadlines {
                a_call_that_is_dropped_before_its_turn_does_not_run
                a_large_call_can_be_given_up_half_sent
                a_call_to_a_node_that_does_not_answer_ends_at_its_deadline
                a_call_whose_way_is_held_up_ends_at_its_deadline
            }
            references {
                a_received_reference_to_an_actor_on_a_third_node_can_be_called
                a_stale_reference_never_reaches_a_new_actor
                a_hundred_references_travel_in_one_message
            }
            large {
                a_message_of_the_greatest_length_arrives_and_comes_back
                a_message_longer_than_that_is_refused_and_the_session_goes_on
                messages_around_the_length_of_a_chunk_arrive_whole
                messages_of_all_lengths_are_interleaved_and_none_is_torn
                large_messages_go_both_ways_at_once
                more_than_a_connection_may_hold_goes_through_in_turn
                a_large_cast_arrives
            }
            streaming {
                items_arrive_in_order_from_an_actor_and_to_it
                items_of_all_lengths_arrive_whole
                a_reader_that_stops_delays_neither_calls_nor_other_streams
                the_source_of_a_stream_is_dropped_with_its_reader
                many_streams_are_read_at_once
                a_lost_connection_ends_a_stream_with_an_error
            }
            limits {
                a_thousand_and_twenty_four_calls_are_in_flight
                calls_beyond_those_in_flight_wait_for_their_turn
                the_smaller_limit_of_both_nodes_holds
                calls_beyond_the_queue_limit_fail_as_overloaded
                a_slow_reader_delays_only_its_own_callers
                connections_beyond_the_limit_are_refused_and_those_that_stand_go_on
                calls_that_wait_for_a_connection_fail_when_there_is_none
            }
            connections {
                when_both_dial_at_once_one_session_survives_and_no_call_fails
                calls_at_once_make_one_connection
                after_a_reset_the_next_call_goes_over_a_new_connection
                a_node_that_was_started_again_is_reached_at_its_old_address
                a_shutdown_lets_accepted_calls_finish_and_refuses_new_ones
                the_last_word_of_a_node_that_is_dropped_arrives
                a_peer_that_falls_silent_is_given_up
                a_quiet_connection_lives_on_pings
                a_node_may_have_several_listeners
                ten_nodes_connect_to_one_at_once
                a_node_does_not_connect_to_itself
            }
            leaving {
                a_large_message_just_before_a_shutdown_arrives
                messages_that_wait_for_a_connection_and_for_credit_arrive_before_the_shutdown_ends
                a_large_reply_that_is_finished_during_a_shutdown_arrives
                a_stream_that_is_being_read_finishes_before_the_shutdown
                messages_that_cross_the_shutdown_of_their_receiver_have_run_or_are_reported
            }
            breaks {
                a_connection_that_is_reset_at_any_stage_leaves_its_callers_with_the_truth
                a_connection_that_the_server_loses_at_any_stage_leaves_its_callers_with_the_truth
                a_connection_that_ends_at_any_stage_leaves_its_callers_with_the_truth
                a_half_open_connection_is_given_up_at_any_stage
                a_connection_that_stalls_at_any_stage_goes_on_or_is_given_up
                a_handshake_can_be_cut_at_any_byte
                bytes_that_trickle_in_one_by_one_make_a_session
                a_node_that_is_refused_comes_back_when_it_may
                calls_of_many_callers_hold_through_twenty_resets
            }
            dropping {
                a_call_can_be_dropped_at_every_poll
                a_method_that_waits_can_lose_its_caller_at_every_poll
                a_cast_can_be_dropped_at_every_poll
                a_call_that_waits_for_a_connection_can_be_dropped_at_every_poll
                a_lookup_can_be_dropped_at_every_poll
                a_connect_can_be_dropped_at_every_poll
                a_watch_can_be_dropped_at_every_poll
                a_start_and_a_shutdown_can_be_dropped_at_every_poll
            }
            rest {
                nothing_is_held_when_calls_have_ended
                nothing_is_held_of_calls_that_were_given_up
                nodes_that_come_and_go_leave_nothing_with_those_that_stay
            }
        }
    };
}

/// Generates a function for each case, so that the cases are compiled here, and not once for each transport.
#[doc(hidden)]
#[macro_export]
macro_rules! __conformance_functions {
    (; $($theme:ident { $($case:ident)* })*) => {
        $(
            pub mod $theme {
                pub const ALL: &[(&str, $crate::conformance::Test)] = &[$((stringify!($case), $case)),*];
                $(
                    pub fn $case(ground: &$crate::conformance::Ground) -> $crate::conformance::Case<'_> {
                        Box::pin($crate::conformance::$theme::$case(ground))
                    }
                )*
            }
        )*
    };
}

/// Generates one test for each case, in a module for each theme.
#[doc(hidden)]
#[macro_export]
macro_rules! __conformance_tests {
    ($attributes:tt { $subject:expr }; $($theme:ident { $($case:ident)* })*) => {
        mod conforms {
            static VERDICTS: $crate::conformance::Verdicts =
                $crate::conformance::Verdicts::new($crate::conformance::cases::streams::ALL);
            $(
                mod $theme {
                    #[allow(unused_imports, reason = "for the subject's path")]
                    use super::super::*;
                    $($crate::__conformance_test!($attributes { $subject } $theme::$case);)*
                }
            )*
        }
    };
}

/// Generates one test.
#[doc(hidden)]
#[macro_export]
macro_rules! __conformance_test {
    ({ $(#[$attribute:meta])* } { $subject:expr } $theme:ident::$case:ident) => {
        #[test]
        $(#[$attribute])*
        fn $case() {
            let test = $crate::conformance::cases::$theme::$case;
            super::VERDICTS.test(&|| ::std::boxed::Box::new($subject), stringify!($case), test);
        }
    };
}
