use super::*;

#[test]
fn every_failure_says_whether_the_method_ran() {
    use Outcome::{Executed, NotExecuted, Unknown};
    // In the order of the enum.
    let expected = [
        ("UnknownActor", NotExecuted),
        ("UnknownMethod", NotExecuted),
        ("SignatureMismatch", NotExecuted),
        ("BadArguments", NotExecuted),
        ("Unencodable", NotExecuted),
        ("Overloaded", NotExecuted),
        ("ShuttingDown", NotExecuted),
        ("Deadlock", NotExecuted),
        ("ChainTooLong", NotExecuted),
        ("MessageTooLarge", NotExecuted),
        ("Connect", NotExecuted),
        ("Unauthorized", NotExecuted),
        ("NodeReplaced", NotExecuted),
        ("UnknownName", NotExecuted),
        ("NameTaken", NotExecuted),
        ("UnknownNode", NotExecuted),
        ("WrongType", NotExecuted),
        ("BadAddress", NotExecuted),
        ("BadLimits", NotExecuted),
        // These two carry their outcome, which is `NotExecuted` in this test.
        ("Deadline", NotExecuted),
        ("ActorStopped", NotExecuted),
        ("Network", Unknown),
        ("Panicked", Executed),
        ("BadReply", Executed),
        ("ReplyTooLarge", Executed),
        ("Opaque", Executed),
        ("Cancelled", Unknown),
        ("UnknownConstructor", NotExecuted),
        ("StartFailed", Executed),
        // These carry their outcome, too.
        ("Storage", NotExecuted),
        ("Service", NotExecuted),
        ("WrongNode", NotExecuted),
    ];
    // A variant is encoded as its position and its fields, and zeros are valid fields of all types that occur.
    let variant = |position: usize| {
        let mut encoded = [0; 64];
        encoded[0] = position as u8;
        crate::Postcard::take_own::<SystemError>(&encoded).ok().map(|(error, _)| error)
    };
    for (position, (name, outcome)) in expected.into_iter().enumerate() {
        let error = variant(position).unwrap();
        assert!(format!("{error:?}").starts_with(name), "{error:?} is not {name}");
        assert_eq!(error.outcome(), outcome, "{name}");
    }
    assert_eq!(variant(expected.len()), None, "a variant is missing in this test");
    for outcome in [NotExecuted, Unknown, Executed] {
        assert_eq!(SystemError::Deadline { after: Duration::ZERO, outcome }.outcome(), outcome);
        assert_eq!(SystemError::ActorStopped { outcome }.outcome(), outcome);
    }
}

#[test]
fn the_question_mark_converts_between_errors_of_calls_and_of_the_system() {
    fn start() -> Result<(), SystemError> {
        Err(SystemError::ShuttingDown)
    }
    fn call() -> Result<(), CallError> {
        Ok(start()?)
    }
    fn call_with_an_error_of_its_own() -> Result<(), CallError<String>> {
        Ok(start()?)
    }
    fn system() -> Result<(), SystemError> {
        Ok(call()?)
    }
    assert_eq!(call(), Err(CallError::System(SystemError::ShuttingDown)));
    assert_eq!(call_with_an_error_of_its_own(), Err(CallError::System(SystemError::ShuttingDown)));
    assert_eq!(system(), Err(SystemError::ShuttingDown));
}

#[test]
fn what_an_error_says_of_an_actor_or_address_is_the_reason_it_was_given() {
    let unknown = SystemError::UnknownActor { actor: "1.2".into() };
    assert!(unknown.to_string().starts_with("no actor 1.2: it has ended or never existed"));
    let elsewhere = SystemError::WrongNode { actor: "1.2".into(), why: "it is elsewhere".into() };
    assert_eq!(elsewhere.to_string(), "no actor 1.2 of this node: it is elsewhere");
    let text = |address: &str| SystemError::BadAddress { address: address.into(), why: "too far".into() }.to_string();
    assert_eq!(text("moon://1"), "`moon://1` is not an address this node can use: too far");
    assert_eq!(text(""), "too far");
}

#[test]
fn a_system_error_stays_small() {
    assert!(std::mem::size_of::<SystemError>() <= 56, "{}", std::mem::size_of::<SystemError>());
}
