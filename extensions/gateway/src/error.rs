//! Why a gateway could not start.

use std::io;

#[cfg(doc)]
use crate::Gateway;

/// The reason why a gateway could not start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum GatewayError {
    /// The address is not one of this machine, or is in use.
    #[error("the gateway cannot listen: {0}")]
    Listen(#[source] io::Error),
    /// A bearer token is empty, for example because a variable of the environment was not set.
    #[error("a bearer token is empty, and would admit clients without a token")]
    EmptyToken,
    /// The certificate or its key cannot be used.
    #[error("the gateway's certificate cannot be used: {why}")]
    Certificate {
        /// The reason, in words.
        why: String,
    },
    /// The name that was passed to [`Gateway::credential_header`] cannot be used.
    #[error("{name:?} cannot have the credential: {why}")]
    CredentialHeader {
        /// The name, in lower case.
        name: String,
        /// The reason, in words.
        why: String,
    },
    /// No browser would send this origin.
    #[error("`{origin}` is not an origin: expected `*`, or a site such as `https://app.example.com`")]
    Origin {
        /// The text that was passed to [`Gateway::allow_origin`].
        origin: String,
    },
    /// An actor does not fit its contract, or the descriptors of a service cannot be used.
    #[error("the gateway cannot serve `{service}`: {why}")]
    Contract {
        /// The full name of the service.
        service: String,
        /// The methods and fields that do not fit.
        why: String,
    },
    /// The gateway has neither an [exposed](Gateway::expose) name nor a [contract](Gateway::contract).
    #[error("the gateway exposes nothing: call `expose` with the name of each actor that its clients may use")]
    NothingExposed,
    /// The node has the hook `admit` or `authorize`, which the calls of its gateway do not pass, and the gateway has no guard.
    #[error(
        "the node's hooks `admit` and `authorize` do not check the calls of its gateway, so any client could call: check \
         each client in `Gateway::admit`, or set `bearer_token`; if the exposed methods are public, say so with \
         `Gateway::authorize`"
    )]
    Unguarded,
    /// Any client could read, change and create any entity of a type.
    #[error(
        "any client could reach all of the entities `{name}`: call `admit` with a hook that decides who may use which"
    )]
    NoAdmission {
        /// The name under which they are exposed.
        name: String,
    },
    /// Clients could call the methods of an entity that are meant for the posts of other entities.
    #[error(
        "`{name}` exposes an entity, whose methods may be meant for posts: list those for clients with `expose_methods`"
    )]
    NoMethods {
        /// The name under which the entity, or the type of entities, is exposed.
        name: String,
    },
    /// [`Gateway::expose_methods`] lists a method that the actor does not have, or a name that is not exposed.
    #[error("`expose_methods` lists `{method}`, but nothing that is exposed as `{name}` has such a method")]
    UnknownMethod {
        /// The name of the actor, or of the type of entities.
        name: String,
        /// The method that is listed.
        method: String,
    },
}
