//! How the connection of a link has come about.

/// The maker of a connection.
#[derive(Clone, Copy, Default, PartialEq)]
pub(crate) enum MadeBy {
    /// A transport or a relay.
    #[default]
    Node,
    /// The program, which has given it to the node.
    Program,
    /// A closure of the program.
    Closure,
}

/// This node's end of a connection.
#[derive(Clone, Copy, Default, PartialEq)]
pub(crate) enum Side {
    #[default]
    Dialer,
    /// A dialer whose calls the peer runs as this node's user.
    User,
    /// `has_login` is `true` if the program has given the connection a user, or values that may stand for one.
    Acceptor { has_login: bool },
}
