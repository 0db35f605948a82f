//! Configures a node from environment variables.

mod hooks;
mod values;
mod variables;

use std::{ffi::OsString, sync::Arc};

use actor_core::SystemError;
use actor_transport::{
    __private::{TlsFiles, TlsFilesError, TransportFromEnv},
    Address,
};
use actor_wire::runtime::IN_PAGE;

use self::variables::{Variable, Variables};
use super::NodeBuilder;
use crate::{
    connect::{
        announced::Advertised,
        transports::Transports,
        trust::{TrustRule, named},
    },
    extensions::cluster::DefaultMembership,
    protocol::CLUSTER_NAME_LENGTH_MAX,
};

pub use self::{hooks::DiscoveryFromEnv, variables::EnvError};

/// The built-in schemes that need certificates, and the features that provide them.
const SECURE_SCHEMES: [(&str, &str); 3] = [("tls", "`tls`"), ("quic", "`quic`"), ("wss", "`tls` and `websocket`")];

impl NodeBuilder {
    /// Reads settings from the environment variables that begin with `prefix` and an underscore.
    ///
    /// | variable | contains |
    /// |---|---|
    /// | `LISTEN` | the addresses to [`listen`](Self::listen) on |
    /// | `ADVERTISE` | the addresses to [`advertise`](Self::advertise) |
    /// | `JOIN` | the contacts to [`join`](Self::join) |
    /// | `DISCOVER` | addresses whose domain names have the IP addresses of all members |
    /// | `NAME`, `CLUSTER_NAME` | the [`name`](Self::name) and the [`cluster_name`](Self::cluster_name) |
    /// | `LABELS` | [labels](Self::label), as in `zone=a,disk=ssd` |
    /// | `TLS_CERT`, `TLS_KEY` | PEM or DER files with the node's certificate chain and key, for `tls`, `quic` and `wss` |
    /// | `TLS_CA`, `TLS_CRL` | PEM or DER files with the trusted authorities and their revocation lists |
    /// | `TLS_SPIFFE_IDS` | the SPIFFE IDs or trust domains of the servers that the node accepts at any host |
    /// | `SECRET_FILE` | a file with the shared secret: 32 bytes, raw, in hexadecimal or in base64 |
    /// | `TRUST` | the peers to [`trust`](Self::trust): names in certificates, `secret` for those with the shared secret, or `all` |
    /// | `TRUSTED_PROXIES` | the IP addresses of [trusted proxies](Self::trusted_proxy) |
    /// | `CALL_TIMEOUT`, `DRAIN_TIME` | the default timeout of calls, and the time for calls at shutdown: `500ms`, `10s`, `2m` |
    /// | `OUTBOUND_BYTES_MAX` | [`outbound_bytes_per_node_max`](crate::Limits::outbound_bytes_per_node_max), in bytes or as `128Mi` or `2Gi` |
    /// | `DANGER_ALLOW_PLAINTEXT` | `true` for [`danger_allow_plaintext`](Self::danger_allow_plaintext) |
    ///
    /// Lists are separated by commas. Spaces around values and the letter case of keywords do not matter. Renewed
    /// certificate files apply from the next connection on.
    ///
    /// A pair of quotes around a value or an item of a list is removed, because `docker run --env-file` leaves it in place.
    /// Any other quotes at the ends of a value are an error. So are those of `NAME`, of `CLUSTER_NAME` and within a label, as
    /// in `zone="a"`, because other nodes compare these values.
    ///
    /// A variable replaces what the builder has, so set defaults and your own transports before this call. With the
    /// feature `cluster`, a node that has `LISTEN`, trust and no contacts is the first member of its cluster, unless it
    /// listens on `0.0.0.0` and advertises nothing. `LISTEN` keeps the listeners for [guests](Self::guests). If there are no others,
    /// it replaces those, and is for guests, too.
    ///
    /// # Errors
    /// Fails with the name of a variable that is malformed, or that is missing although others need it. Also fails if
    /// there is no variable at all and the node does not listen.
    ///
    /// Other variables with the prefix are ignored, unless they look like a misspelling of one of these.
    ///
    /// # Examples
    /// ```no_run
    /// # use actor_node::Node;
    /// # async fn start() -> Result<(), Box<dyn std::error::Error>> {
    /// // SHOP_LISTEN=tls://0.0.0.0:5301 SHOP_ADVERTISE=tls://shop-0.shop:5301 ..
    /// let node = Node::builder().from_env("SHOP")?.start().await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn from_env(self, prefix: &str) -> Result<Self, EnvError> {
        // A web page has no variables.
        let vars = if IN_PAGE { None } else { Some(std::env::vars_os()) };
        self.from_vars(prefix, vars.into_iter().flatten())
    }

    /// Reads the settings of [`from_env`](Self::from_env) from a list of names and values.
    ///
    /// # Errors
    /// Those of `from_env`.
    ///
    /// # Examples
    /// ```
    /// # use actor_node::Node;
    /// let error = Node::builder().from_vars("SHOP", [("SHOP_LISTN", "tcp://127.0.0.1:5301")]).unwrap_err();
    /// assert_eq!(error.to_string(), "SHOP_LISTN: there is no such setting; did you mean SHOP_LISTEN?");
    /// ```
    pub fn from_vars(
        self,
        prefix: &str,
        vars: impl IntoIterator<Item = (impl Into<OsString>, impl Into<OsString>)>,
    ) -> Result<Self, EnvError> {
        let vars = vars.into_iter().map(|(name, value)| (name.into(), value.into())).collect();
        self.configure(&Variables::new(prefix, vars)?)
    }

    /// Applies the variables. The certificates come before the addresses, because they add the transports that those
    /// need.
    fn configure(mut self, variables: &Variables) -> Result<Self, EnvError> {
        if variables.is_empty() && self.listen.is_empty() {
            return Err(variables.error(Variable::Listen, "it is not set, and neither is any other setting"));
        }
        self.read_settings(variables)?;
        self.read_certificates(variables)?;
        self.read_trust(variables)?;
        let transports = Transports::new(self.transports.clone());
        if let Some(name) = variables.text(Variable::Name) {
            let checked = transports.name_in_certificates(name.into(), &[]);
            checked.map_err(|error| variables.error(Variable::Name, error))?;
        }
        self.read_addresses(variables, &transports)?;
        Ok(self)
    }

    /// Applies the variables that are neither addresses nor certificates.
    fn read_settings(&mut self, variables: &Variables) -> Result<(), EnvError> {
        if let Some(name) = variables.text(Variable::Name) {
            self.node.name = name.into();
        }
        if let Some(name) = variables.text(Variable::ClusterName) {
            if name.len() > CLUSTER_NAME_LENGTH_MAX {
                let why = format!("it is longer than {CLUSTER_NAME_LENGTH_MAX} bytes");
                return Err(variables.error(Variable::ClusterName, why));
            }
            self.node.connector.cluster_name = Some(name.into());
        }
        if let Some(labels) = variables.list(Variable::Labels, values::label)? {
            for (key, value) in &labels {
                variables.refuse_stray_characters(Variable::Labels, key)?;
                variables.refuse_stray_characters(Variable::Labels, value)?;
            }
            self.joining.labels.extend(labels);
            self.joining.check_labels().map_err(|error| variables.error(Variable::Labels, error))?;
        }
        if let Some(proxies) = variables.list(Variable::TrustedProxies, values::ip_address)? {
            self.node.connector.trusted_proxies = proxies;
        }
        if let Some(plaintext) = variables.one(Variable::DangerAllowPlaintext, values::boolean)? {
            self.plaintext = plaintext;
        }
        if let Some(secret) = variables.one(Variable::SecretFile, values::secret_in_file)? {
            self.node.connector.shared_secret = Some(secret);
        }
        if let Some(time) = variables.one(Variable::CallTimeout, values::duration)? {
            self.call_timeout = Some(time);
            self.node.limits.call_deadline = time;
            self.node.limits.validate().map_err(|error| variables.error(Variable::CallTimeout, error))?;
        }
        if let Some(time) = variables.one(Variable::DrainTime, values::duration)? {
            self.drain_time = Some(time);
            self.node.limits.drain_time_max = time;
            self.node.limits.validate().map_err(|error| variables.error(Variable::DrainTime, error))?;
        }
        if let Some(bytes) = variables.one(Variable::OutboundBytesMax, values::bytes)? {
            self.outbound_bytes = Some(bytes);
            self.node.limits.outbound_bytes_per_node_max = bytes;
            self.node.limits.validate().map_err(|error| variables.error(Variable::OutboundBytesMax, error))?;
        }
        Ok(())
    }

    /// Adds each transport with certificates that the program has, if `TLS_CA` is set.
    fn read_certificates(&mut self, variables: &Variables) -> Result<(), EnvError> {
        use Variable::{TlsCa, TlsCert, TlsCrl, TlsKey, TlsSpiffeIds};
        let needs = [(TlsCert, TlsKey), (TlsKey, TlsCert), (TlsCert, TlsCa), (TlsCrl, TlsCa), (TlsSpiffeIds, TlsCa)];
        for (set, needed) in needs {
            if variables.text(set).is_some() && variables.text(needed).is_none() {
                return Err(variables.missing(needed, set));
            }
        }
        let path = |variable| variables.text(variable).map(Into::into);
        let Some(authorities) = path(TlsCa) else { return Ok(()) };
        let files = TlsFiles {
            identity: path(TlsCert).zip(path(TlsKey)),
            authorities,
            revocations: path(TlsCrl),
            spiffe_ids: variables.list(TlsSpiffeIds, |id| Ok(id.to_owned()))?,
        };
        let mut hooks = inventory::iter::<TransportFromEnv>.into_iter().peekable();
        if hooks.peek().is_none() {
            return Err(variables.error(TlsCa, "certificates need the feature `tls` or `quic`"));
        }
        for TransportFromEnv(create) in hooks {
            let transport = create(&files).map_err(|error| match error {
                TlsFilesError::Certificate(why) => variables.error(TlsCert, why),
                TlsFilesError::Key(why) => variables.error(TlsKey, why),
                TlsFilesError::Pair(why) => {
                    variables.error(TlsKey, format!("it cannot be used with {}: {why}", variables.name(TlsCert)))
                }
                TlsFilesError::Authorities(why) => variables.error(TlsCa, why),
                TlsFilesError::Revocations(why) => variables.error(TlsCrl, why),
                TlsFilesError::SpiffeIds(why) => variables.error(TlsSpiffeIds, why),
            })?;
            self.transports.push(transport);
        }
        Ok(())
    }

    /// Applies `TRUST`, and checks that a peer can prove what it asks for.
    fn read_trust(&mut self, variables: &Variables) -> Result<(), EnvError> {
        let Some(mut names) = variables.list(Variable::Trust, values::trusted)? else { return Ok(()) };
        let mut take = |keyword: &str| names.extract_if(.., |name| name.eq_ignore_ascii_case(keyword)).count() > 0;
        let has_all = take("all");
        let has_secret = take("secret");
        if has_secret && self.node.connector.shared_secret.is_none() {
            return Err(variables.missing(Variable::SecretFile, Variable::Trust));
        }
        // The default transports have no certificates.
        if let Some(name) = names.first()
            && self.transports.is_empty()
        {
            let why = format!(
                "`{}` is neither `all` nor `secret`, and only certificates prove a name, which need {}",
                name.escape_debug(),
                variables.name(Variable::TlsCa)
            );
            return Err(variables.error(Variable::Trust, why));
        }
        let is_named = named(names);
        self.node.connector.trust = if has_all {
            TrustRule::AllPeers
        } else {
            TrustRule::Hook(Box::new(move |peer| (has_secret && peer.shares_secret()) || is_named(peer)))
        };
        Ok(())
    }

    /// Applies `LISTEN`, `ADVERTISE`, `JOIN` and `DISCOVER`, and checks that they fit together.
    fn read_addresses(&mut self, variables: &Variables, transports: &Transports) -> Result<(), EnvError> {
        use Variable::{Advertise, Discover, Join, Listen};
        let mut read = |variable| {
            let addresses = variables.list(variable, values::address)?;
            for address in addresses.iter().flatten() {
                check(variables, variable, address, transports)?;
                self.sources.push((address.clone(), variables.name(variable)));
            }
            Ok::<_, EnvError>(addresses)
        };
        let listen = read(Listen)?;
        let advertise = read(Advertise)?;
        let join = read(Join)?;
        let discover = read(Discover)?;
        let unchecked = |addresses: Vec<Address>| addresses.into_iter().map(Ok).collect::<Vec<_>>();
        if let Some(listen) = listen {
            // The variable replaces the ordinary listeners. If there are only those for guests, it is for guests, too.
            let are_all_for_guests = self.guest_listeners >= self.listen.len().max(1);
            if are_all_for_guests {
                self.listen = Vec::new();
                self.guest_listeners = usize::MAX;
            }
            self.listen.truncate(self.guest_listeners);
            self.listen.extend(unchecked(listen));
        }
        if let Some(advertise) = advertise {
            self.advertise = unchecked(advertise);
        }
        let is_set = |variable: &Variable| variables.text(*variable).is_some();
        if let Some(set) = [Advertise, Join, Discover].into_iter().find(is_set)
            && self.listen.is_empty()
        {
            return Err(variables.missing(Listen, set));
        }

        let valid =
            |addresses: &[Result<Address, SystemError>]| addresses.iter().flatten().cloned().collect::<Vec<_>>();
        let listeners = valid(&self.listen);
        let advertised =
            Advertised::new(valid(&self.advertise), &listeners).map_err(|error| variables.error(Advertise, error))?;
        let mut of_members = listeners.iter().skip(self.guest_listeners);
        let unreachable = of_members.find(|at| at.is_unspecified() && !advertised.replaces(at, &listeners));
        let can_join =
            self.joining.membership.is_some() || inventory::iter::<DefaultMembership>.into_iter().next().is_some();
        if let Some(set) = [Join, Discover].into_iter().find(is_set) {
            if !can_join {
                return Err(variables.error(set, "joining a cluster needs the feature `cluster`"));
            }
            if let Some(listener) = unreachable.map(Address::shown) {
                let why = format!("other members cannot connect to `{listener}`; set the address that they should use");
                return Err(variables.error(Advertise, why));
            }
        }
        if let Some(join) = join {
            self.joining.contacts = Some(unchecked(join));
        }
        if let Some(discover) = discover {
            let hook = inventory::iter::<DiscoveryFromEnv>.into_iter().next();
            let hook = hook.ok_or_else(|| variables.error(Discover, "discovery needs the feature `cluster`"))?;
            let discoveries: Result<Vec<Arc<_>>, _> = discover.into_iter().map(hook.0).collect();
            self.joining.discoveries = discoveries.map_err(|error| variables.error(Discover, error))?;
        }
        // A node that other members can reach is a member even without contacts: it is the first of its cluster.
        if can_join && unreachable.is_none() && [Listen, Discover].iter().any(is_set) {
            self.joining.is_optional = self.joining.contacts.is_none() && !is_set(&Discover);
            self.joining.contacts.get_or_insert_default();
        }
        Ok(())
    }
}

/// Checks that the node can use an address for the purpose of its variable.
fn check(
    variables: &Variables,
    variable: Variable,
    address: &Address,
    transports: &Transports,
) -> Result<(), EnvError> {
    let secure = SECURE_SCHEMES.iter().find(|(scheme, _)| *scheme == address.scheme());
    let shown = address.shown();
    let lacks = |needed| {
        let why = format!("it is not set, but `{shown}` in {} needs it", variables.name(variable));
        Err(variables.error(needed, why))
    };
    let has_authorities = variables.text(Variable::TlsCa).is_some();
    match (transports.serving(address), secure) {
        // This node needs no transport for an advertised address: only other nodes connect to it.
        _ if variable == Variable::Advertise => Ok(()),
        (Ok(_), Some(_)) if variable == Variable::Listen && has_authorities => {
            if variables.text(Variable::TlsCert).is_some() { Ok(()) } else { lacks(Variable::TlsCert) }
        }
        (Ok(_), _) if variable != Variable::Listen && (address.is_unspecified() || address.server().1 == Some(0)) => {
            Err(variables.error(variable, format!("no node can be reached at `{shown}`")))
        }
        (Ok(_), _) => Ok(()),
        (Err(_), Some((_, features))) if has_authorities => {
            Err(variables.error(variable, format!("`{shown}` needs a program with the features {features}")))
        }
        (Err(_), Some(_)) => lacks(Variable::TlsCert),
        (Err(error), None) => Err(variables.error(variable, error)),
    }
}
