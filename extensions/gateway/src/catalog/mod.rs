//! Finds the actors that callers may reach, and their gRPC services.

pub(crate) mod entities;
pub(crate) mod error_status;
pub(crate) mod failure;
pub(crate) mod method;
pub(crate) mod names;
pub(crate) mod options;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    sync::{Arc, Mutex, OnceLock, PoisonError, RwLock},
};

use actor_core::{ActorId, LogLimit, MethodInfo, catch_panic};
use actor_node::{NamedActor, Node};
use prost_reflect::ServiceDescriptor;
use tonic::Code;

use crate::{
    Client, GrpcContract,
    catalog::{
        failure::Failure,
        method::Method,
        names::{pascal, service},
    },
    grpc::{
        descriptor::{describe, message_name},
        pool,
        proto_file::proto_file,
        protobuf::number,
    },
    server::settings::Settings,
};

/// The size of the cache of services. A full cache is cleared, and fills again on demand.
const KNOWN_MAX: usize = 10_000;

/// The actors of a node, by the names under which they are registered.
pub(crate) struct Catalog {
    node: Node,
    settings: Settings,
    /// A cache of the services, by their full names. An entry is stale once its name belongs to another actor.
    known: RwLock<HashMap<String, Arc<Service>>>,
    /// The actor's name that first got each generated service name. It keeps it if another name, such as `job_queue`
    /// beside `job-queue`, would get the same one.
    claims: Mutex<HashMap<String, String>>,
    /// Limits the warnings about entities that have no list of methods.
    unlisted_lines: LogLimit,
}

/// An actor, as its gRPC clients see it.
pub(crate) struct Service {
    /// The name under which the actor is registered.
    pub(crate) name: String,
    id: ActorId,
    pub(crate) full_name: String,
    methods: Vec<Arc<Method>>,
    /// The methods that gRPC cannot call: their names in gRPC, and why.
    refused: Vec<(&'static MethodInfo, String, String)>,
    /// The descriptor from an existing `.proto` file, if the actor serves one.
    contract: Option<ServiceDescriptor>,
    /// Without a contract, the descriptor that the gateway generates when it is first needed.
    generated: OnceLock<Result<ServiceDescriptor, String>>,
}

/// The method that the path of a gRPC call leads to.
pub(crate) struct Target {
    /// For entities, this is a placeholder with their methods. The request's key selects the real one.
    pub(crate) actor: NamedActor,
    pub(crate) service: Arc<Service>,
    pub(crate) method: Arc<Method>,
}

impl Catalog {
    pub(crate) fn new(node: Node, settings: &Settings) -> Self {
        Self {
            node,
            settings: settings.clone(),
            known: RwLock::default(),
            claims: Mutex::default(),
            unlisted_lines: LogLimit::default(),
        }
    }

    /// Checks all contracts, and the generated descriptors. Fails with the name of a service, and what does not fit.
    pub(crate) fn check(&self) -> Result<(), (String, String)> {
        let mut served = HashSet::new();
        for (name, contract) in &self.settings.contracts {
            let actor = self.grpc_actor(name);
            let checked = if !served.insert(&contract.name) {
                Err("it is served twice".into())
            } else if self.settings.entities.contains_key(name) {
                Err("a contract has no place for an entity's key".into())
            } else if let Some(actor) = actor {
                self.describe(&contract.name, name, &actor).map(drop)
            } else if self.settings.references.contains_key(name) {
                // Such an actor may appear later.
                contract.service().map(drop)
            } else {
                Err(format!("no actor is registered or exposed as `{name}`"))
            };
            checked.map_err(|why| (contract.name.clone(), why))?;
        }
        // Generating a descriptor for one actor of each type is enough. The hashes of its methods identify the type.
        let mut types = HashSet::new();
        for (full_name, name) in self.service_names() {
            if let Some(actor) = self.grpc_actor(&name)
                && types.insert(actor.methods().iter().map(|(info, _)| info.hash()).collect::<Vec<_>>())
                && let Ok(service) = self.describe(&full_name, &name, &actor)
            {
                service.described().map_err(|why| (full_name, why.clone()))?;
            }
        }
        Ok(())
    }

    /// Returns the name of an exposed entity that has no list of methods, if there is one.
    pub(crate) fn entity_without_list(&self) -> Option<String> {
        let mut names = self.settings.exposed.iter().chain(self.settings.references.keys());
        names.find(|name| self.find(name).is_some_and(|actor| self.lacks_list(name, &actor))).cloned()
    }

    /// Returns the exposed actor with this name.
    pub(crate) fn actor(&self, name: &str) -> Option<NamedActor> {
        if self.settings.exposes(name) { self.find_checked(name) } else { None }
    }

    /// Returns the actor with this name that gRPC reaches: an exposed one, or one that only serves a contract.
    pub(crate) fn grpc_actor(&self, name: &str) -> Option<NamedActor> {
        if self.settings.exposes(name) || self.settings.has_contract(name) { self.find_checked(name) } else { None }
    }

    /// Returns the names of all exposed actors, in alphabetical order.
    pub(crate) fn names(&self) -> Vec<String> {
        let registered = self.settings.exposed.iter().filter(|name| self.node.registered(name).is_some());
        let sorted: BTreeSet<_> = registered.chain(self.settings.references.keys()).cloned().collect();
        sorted.into_iter().collect()
    }

    /// Returns the services that the client may use, each with the methods that it may call.
    pub(crate) fn services(&self, client: &Client) -> Vec<Arc<Service>> {
        self.service_names().iter().filter_map(|(full_name, name)| self.visible(client, full_name, name)).collect()
    }

    /// Returns `true` if the client may use the service with this full name.
    pub(crate) fn serves(&self, client: &Client, full_name: &str) -> bool {
        self.owner(full_name).is_some_and(|name| self.visible(client, full_name, &name).is_some())
    }

    /// Returns the generated `.proto` file of an actor.
    pub(crate) fn proto(&self, client: &Client, name: &str) -> Option<String> {
        let (full_name, _) = self.service_names().into_iter().find(|(_, known)| known == name)?;
        let service = self.visible(client, &full_name, name).filter(|service| service.contract.is_none())?;
        Some(proto_file(name, service.descriptor()?, &service.methods))
    }

    /// Returns the method that a client calls by the path `service/method`.
    pub(crate) fn target(&self, client: &Client, path: &str) -> Result<Target, Failure> {
        let unknown = || Failure::new(Code::Unimplemented, format_args!("the gateway exposes no method `{path}`"));
        let (full_name, rpc) = path.rsplit_once('/').ok_or_else(unknown)?;
        let known = self.known(full_name).and_then(|service| Some((self.grpc_actor(&service.name)?, service)));
        let (actor, service) = match known {
            Some((actor, service)) if actor.id() == service.id => (actor, service),
            _ => {
                let name = self.owner(full_name).ok_or_else(unknown)?;
                let actor = self.grpc_actor(&name).ok_or_else(unknown)?;
                let service = self.describe(full_name, &name, &actor).map_err(|_| unknown())?;
                (actor, service)
            }
        };
        let may_call = |info| self.settings.access.allows(client, &service.name, info);
        for method in service.methods.iter().filter(|method| method.rpc == rpc) {
            if may_call(method.info)? {
                return Ok(Target { actor, method: method.clone(), service: service.clone() });
            }
        }
        let refused = service.refused.iter().find(|(info, name, _)| name == rpc && may_call(info).unwrap_or(false));
        match refused {
            Some((.., why)) => Err(Failure::new(Code::Unimplemented, format_args!("gRPC cannot call `{rpc}`: {why}"))),
            None => Err(unknown()),
        }
    }

    /// Returns the actor that has this name at the moment, unless it is an entity without a list of methods.
    ///
    /// The start of the gateway finds most of those, but the function of `expose_found` may return one later.
    fn find_checked(&self, name: &str) -> Option<NamedActor> {
        let actor = self.find(name)?;
        if !self.lacks_list(name, &actor) {
            return Some(actor);
        }
        if let Some(line) = self.unlisted_lines.admit(name) {
            tracing::warn!(actor = name, skipped = line.skipped, "an entity is not exposed without `expose_methods`");
        }
        None
    }

    fn find(&self, name: &str) -> Option<NamedActor> {
        let Some(find) = self.settings.references.get(name) else { return self.node.registered(name) };
        let found = catch_panic(|| find()).ok()?;
        Some(self.node.referenced(&found?).exposed_as(name))
    }

    fn lacks_list(&self, name: &str, actor: &NamedActor) -> bool {
        actor.id().is_entity() && !self.settings.access.methods.contains_key(name)
    }

    /// Returns a service from the cache. The caller has to check whether it is stale.
    fn known(&self, full_name: &str) -> Option<Arc<Service>> {
        self.known.read().unwrap_or_else(PoisonError::into_inner).get(full_name).cloned()
    }

    /// Returns the name of the actor that serves the service with this full name.
    fn owner(&self, full_name: &str) -> Option<String> {
        self.known(full_name).map(|service| service.name.clone()).or_else(|| self.service_names().remove(full_name))
    }

    /// Returns the names of the actors by the full names of their services.
    fn service_names(&self) -> BTreeMap<String, String> {
        let contracts = self.settings.contracts.iter();
        let names = self.names();
        let mut all: BTreeMap<_, _> = contracts.map(|(name, contract)| (contract.name.clone(), name.clone())).collect();
        let mut claims = actor_wire::lock(&self.claims);
        // Forget the claims of actors that are gone. `names` is sorted.
        if claims.len() > KNOWN_MAX + names.len() {
            claims.retain(|_, name| names.binary_search(name).is_ok());
        }
        // Actors without a contract get a generated service. If its usual name is taken, the package gets a hash of the
        // actor's name.
        for name in names {
            if self.settings.has_contract(&name) {
                continue;
            }
            let (package, service) = service(&name);
            let usual = format!("{package}.{service}");
            let is_free = if all.contains_key(&usual) {
                false
            } else {
                let first_claimant = claims.entry(usual.clone()).or_insert_with(|| name.clone());
                *first_claimant == name
            };
            let full_name = if is_free { usual } else { format!("{package}_{}.{service}", number(&name)) };
            all.entry(full_name).or_insert(name);
        }
        all
    }

    /// Returns a service with the methods that the client may call, if there are any.
    fn visible(&self, client: &Client, full_name: &str, name: &str) -> Option<Arc<Service>> {
        let service = self.describe(full_name, name, &self.grpc_actor(name)?).ok()?;
        let may_call = |method: &Method| self.settings.access.allows(client, name, method.info).unwrap_or(false);
        let service = if service.methods.iter().all(|method| may_call(method)) {
            service
        } else {
            service.only(may_call)?.into()
        };
        if service.methods.is_empty() { None } else { Some(service) }
    }

    /// Returns the service of an actor from the cache, or builds it. Fails if the actor does not fit its contract.
    fn describe(&self, full_name: &str, name: &str, actor: &NamedActor) -> Result<Arc<Service>, String> {
        if let Some(service) = self.known(full_name).filter(|service| service.id == actor.id()) {
            return Ok(service);
        }
        let contract =
            self.settings.contracts.iter().map(|(_, contract)| contract).find(|known| known.name == full_name);
        let is_keyed = self.settings.entities.contains_key(name);
        let service = Service::new(&self.node, (name, actor), full_name, contract, is_keyed);
        let service = service.inspect_err(|why| tracing::warn!(actor = name, why, "cannot serve its contract"))?;
        let service = Arc::new(service);
        let mut known = self.known.write().unwrap_or_else(PoisonError::into_inner);
        if known.len() >= KNOWN_MAX {
            known.clear();
        }
        known.insert(full_name.into(), service.clone());
        Ok(service)
    }
}

/// Returns `true` for one instance of a generic method.
pub(crate) fn is_instance(method: &MethodInfo) -> bool {
    method.method_with_types() != method.method()
}

/// Returns a method's name in the style `GetUser`. `put<String>` becomes `Put_String`, which no plain method can be named.
pub(crate) fn rpc_name(method: &MethodInfo) -> String {
    match method.method_with_types().split_once('<') {
        Some((name, types)) => format!("{}_{}", pascal(name), pascal(types)),
        None => pascal(method.method()),
    }
}

impl Service {
    /// Matches the actor's methods with its contract. Without one, generates a gRPC method for each that allows it.
    fn new(
        node: &Node,
        (name, actor): (&str, &NamedActor),
        full_name: &str,
        contract: Option<&GrpcContract>,
        is_keyed: bool,
    ) -> Result<Self, String> {
        let mut all: Vec<_> = actor.methods().into_iter().map(|(info, types)| (info, node.schema(types))).collect();
        // If methods share a name, the actor's own one is listed first. The sort is stable, so that one stays.
        // A contract prefers `put_string` to `put<String>`.
        all.sort_by_key(|(info, _)| (is_instance(info), info.method_with_types()));
        all.dedup_by_key(|(info, _)| info.method_with_types());
        let mut methods = Vec::new();
        let mut refused = Vec::new();
        if let Some(contract) = contract {
            methods = contract.bind(&all)?;
        } else {
            let names: Vec<_> = all.iter().map(|(info, _)| rpc_name(info)).collect();
            let mut taken = HashSet::new();
            for (info, schema) in &all {
                // `get_v2` and `get_v_2` would have the same name.
                let mut rpc = rpc_name(info);
                // A new type in a list must not take over the name of another one, as `Box<[u8]>` could that of `Box<u8>`.
                let is_ambiguous = is_instance(info) && names.iter().filter(|name| **name == rpc).count() > 1;
                if !taken.insert(rpc.clone()) || is_ambiguous {
                    rpc = format!("{rpc}_{}", number(info.method_with_types()));
                }
                let package = full_name.rsplit_once('.').unwrap_or_default().0;
                let error = format!("{package}.{}", message_name(full_name, &rpc, "Error"));
                match Method::new(info, schema, rpc.clone(), error, is_keyed) {
                    Ok(method) => methods.push(Arc::new(method)),
                    Err(why) => {
                        tracing::warn!(actor = name, method = info.method_with_types(), why, "not callable with gRPC");
                        refused.push((*info, rpc, why));
                    }
                }
            }
        }
        let contract = contract.map(GrpcContract::service).transpose()?;
        Ok(Self {
            name: name.into(),
            id: actor.id(),
            full_name: full_name.into(),
            methods,
            refused,
            contract,
            generated: OnceLock::new(),
        })
    }

    /// Describes the service and its messages.
    pub(crate) fn descriptor(&self) -> Option<&ServiceDescriptor> {
        self.described().ok()
    }

    /// Returns the contract's descriptor or the generated one, or the reason why generating it has failed.
    fn described(&self) -> Result<&ServiceDescriptor, &String> {
        if let Some(contract) = &self.contract {
            return Ok(contract);
        }
        let generate = || {
            let report = |why: &String| tracing::error!(actor = self.name, why, "its gRPC service cannot be described");
            describe(&self.full_name, &self.methods).inspect_err(report)
        };
        self.generated.get_or_init(generate).as_ref()
    }

    /// Returns a copy of the service with only the wanted methods, also in its descriptor.
    fn only(&self, is_wanted: impl Fn(&Method) -> bool) -> Option<Self> {
        let methods: Vec<_> = self.methods.iter().filter(|method| is_wanted(method)).cloned().collect();
        let contract = self.contract.as_ref().map(|contract| {
            let mut files: Vec<_> = contract.parent_pool().file_descriptor_protos().cloned().collect();
            let services = files.iter_mut().flat_map(|file| &mut file.service);
            for service in services.filter(|known| known.name() == contract.name()) {
                service.method.retain(|rpc| methods.iter().any(|method| method.rpc == rpc.name()));
            }
            pool::service(files, &self.full_name)
        });
        let name = self.name.clone();
        let full_name = self.full_name.clone();
        let contract = contract.transpose().ok()?;
        Some(Self { name, id: self.id, full_name, methods, refused: Vec::new(), contract, generated: OnceLock::new() })
    }
}
