//! The transports of a node.

use std::{collections::HashMap, sync::Arc};

use actor_core::SystemError;
use actor_transport::{
    __private::{covers, covers_host},
    Address, DefaultTransport, Transport,
};

/// The transports of a node, by the schemes of their addresses.
#[derive(Default)]
pub(crate) struct Transports(HashMap<String, Arc<dyn Transport>>);

impl Transports {
    /// Returns the default transports and `more` of them. The last one for each scheme counts.
    pub(crate) fn new(more: Vec<Arc<dyn Transport>>) -> Self {
        let defaults = inventory::iter::<DefaultTransport>.into_iter().map(|default| default.0());
        // Named here, because a linker for WebAssembly may drop an entry of `inventory` that nothing else refers to.
        #[cfg(target_family = "wasm")]
        let defaults = defaults
            .chain(["ws", "wss"].map(|scheme| Arc::new(actor_transport::__private::BrowserTransport(scheme)) as _));
        Self(defaults.chain(more).map(|transport| (transport.scheme().to_owned(), transport)).collect())
    }

    pub(crate) fn get(&self, address: &Address) -> Option<&Arc<dyn Transport>> {
        self.0.get(address.scheme())
    }

    /// Returns the transport that serves an address.
    ///
    /// # Errors
    /// [`SystemError::BadAddress`] if there is none.
    pub(crate) fn serving(&self, address: &Address) -> Result<&Arc<dyn Transport>, SystemError> {
        let none = || SystemError::BadAddress { address: address.shown().into(), why: self.none_fits(address).into() };
        self.get(address).ok_or_else(none)
    }

    /// Returns the error text for an address that no transport serves.
    pub(crate) fn none_fits(&self, address: &Address) -> String {
        if address.is_of_closure() {
            return "it stands for a `Dial`, which works only on a node that has a service with it".into();
        }
        let mut schemes: Vec<_> = self.0.keys().map(String::as_str).collect();
        schemes.sort_unstable();
        format!("no transport of this node has that scheme; it has: {}", schemes.join(", "))
    }

    /// Warns if a certificate does not name the host that the node announces with it.
    pub(crate) fn warn_of_uncertified_hosts(&self, addresses: &[Address]) {
        // An address with a path may name a proxy or a broker.
        for address in addresses.iter().filter(|address| address.host_and_port().is_ok() && !address.is_numeric()) {
            let names = self.get(address).map(|transport| transport.own_names()).unwrap_or_default();
            // Peers may accept a SPIFFE ID at any host.
            let is_enough = |name: &String| name.starts_with("spiffe://") || covers_host(name, address.host());
            if !names.is_empty() && !names.iter().any(is_enough) {
                let names = names.join(", ");
                let address = address.shown();
                tracing::warn!(%address, %names, "peers will refuse this node: its certificate does not name its host");
            }
        }
    }

    /// Returns the node's name, and the name in its certificates that proves it. The latter is empty without
    /// certificates.
    ///
    /// `name` is what the user has called the node.
    pub(crate) fn name_in_certificates(
        &self,
        name: String,
        advertised: &[Address],
    ) -> Result<(String, String), SystemError> {
        let certificates: Vec<_> =
            self.0.values().map(|transport| transport.own_names()).filter(|names| !names.is_empty()).collect();
        let Some(first) = certificates.first().and_then(|names| names.first()) else {
            return Ok((name, String::new()));
        };
        // The default name is an advertised host that the certificate covers. Its wildcard would be the same name for
        // all nodes.
        let host = advertised.iter().map(Address::host).find(|host| covers(first, host));
        let name = if name.is_empty() { host.unwrap_or(first).to_owned() } else { name };
        // Prefer the exact name to a wildcard. The certificate of each transport must contain the chosen one.
        let all = || certificates.iter().flatten();
        let proven = all().find(|own| **own == name).or_else(|| all().find(|own| covers(own, &name))).unwrap_or(&name);
        match certificates.iter().find(|names| !names.contains(proven)) {
            None => Ok((name.clone(), proven.clone())),
            Some(names) => {
                let why = format!("the node is called `{name}`, and its certificate is for {}", names.join(", "));
                Err(SystemError::Unauthorized { why: why.into() })
            }
        }
    }
}
