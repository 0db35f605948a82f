//! Opens the listeners of a node that starts.

use actor_core::SystemError;
use actor_transport::{Address, Listener, TransportError};

use super::NodeBuilder;
use crate::{
    connect::{announced::Advertised, transports::Transports},
    extensions::cluster::join::Joined,
    runtime::own_runtime::OwnRuntime,
};

impl NodeBuilder {
    /// Returns a listener for each address, and the runtime that serves them if the node has its own.
    pub(super) async fn bind(
        &mut self,
        listen: &[Address],
        advertised: &Advertised,
        transports: &Transports,
        joined: Option<&Joined>,
    ) -> Result<(Option<OwnRuntime>, Vec<Box<dyn Listener>>), SystemError> {
        let needs_own_threads = joined.is_some_and(|joined| !joined.shares_threads);
        let own_runtime = if needs_own_threads { OwnRuntime::start() } else { None };
        let mut listeners = Vec::new();
        for (place, address) in listen.iter().enumerate() {
            let is_for_members = joined.is_some() && place >= self.guest_listeners;
            if is_for_members && !advertised.replaces(address, listen) {
                Joined::check_listen(address)?;
            }
            let wrong = |why: String| SystemError::BadAddress {
                address: address.shown().into(),
                why: address.hide_in(&why).into(),
            };
            let transport = transports.serving(address)?;
            if !self.plaintext && transport.is_exposed(address) {
                return Err(wrong(
                    "it is not encrypted, and other machines can reach it; use a transport with encryption, or build the node with `danger_allow_plaintext()`"
                        .into(),
                ));
            }
            let listener = match self.sockets.remove(address) {
                Some(socket) => {
                    let _runtime = own_runtime.as_ref().map(|own| own.handle().enter());
                    transport.listen_on(address, socket)
                }
                None => OwnRuntime::listen(own_runtime.as_ref(), transport, address).await,
            };
            let listener = listener.map_err(|error| match error {
                // The full text of this error would repeat the address.
                TransportError::Address { why, .. } => wrong(why),
                error => wrong(error.to_string()),
            })?;
            listeners.push(listener);
        }
        Ok((own_runtime, listeners))
    }
}
