//! Finds the actors that callers may reach, and describes their methods.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::{Arc, OnceLock, PoisonError, RwLock},
};

use actor_core::{ActorId, MethodInfo, catch_panic};
use actor_transport::{NamedActor, Node};
use tonic::Code;

use crate::{
    Client,
    client::Access,
    descriptor::File,
    failure::Failure,
    method::Method,
    names::{pascal, service},
    settings::{Find, Settings},
};

/// Descriptions that are kept. If there are more, all are forgotten, and made again when they are needed.
const KNOWN_MAX: usize = 10_000;

/// The actors of a node, by the names under which they are registered.
pub(crate) struct Catalog {
    node: Node,
    /// The names that callers may use. `None` for all.
    exposed: Option<BTreeSet<String>>,
    /// Finds the actors that are exposed by a reference, wherever they live.
    references: BTreeMap<String, Find>,
    access: Access,
    /// What is known of each name, until another actor has it.
    known: RwLock<HashMap<String, (ActorId, Arc<Service>)>>,
    /// The registered names by those of their services.
    names: RwLock<HashMap<String, String>>,
    /// The methods that were called, by their paths in HTTP and in gRPC.
    routes: [RwLock<HashMap<Box<str>, Arc<Route>>>; 2],
}

/// A method that was called before, on the actor that had the name then.
struct Route {
    id: ActorId,
    service: Arc<Service>,
    method: Arc<Method>,
}

/// A method of an actor, which a client is about to call.
pub(crate) struct Target {
    pub(crate) actor: NamedActor,
    pub(crate) service: Arc<Service>,
    pub(crate) method: Arc<Method>,
}

/// An actor, as its callers see it.
pub(crate) struct Service {
    pub(crate) name: String,
    pub(crate) package: String,
    pub(crate) service: String,
    pub(crate) methods: Vec<Arc<Method>>,
    /// The methods that cannot be called from other languages, and why.
    refused: Vec<(&'static MethodInfo, String)>,
    file: OnceLock<File>,
}

impl Catalog {
    pub(crate) fn new(node: Node, settings: &Settings) -> Self {
        let Settings { exposed, references, access, .. } = settings.clone();
        Self {
            node,
            exposed,
            references,
            access,
            known: RwLock::default(),
            names: RwLock::default(),
            routes: Default::default(),
        }
    }

    /// Returns the exposed actor with this name.
    pub(crate) fn actor(&self, name: &str) -> Option<NamedActor> {
        match self.references.get(name) {
            Some(find) => Some(self.node.referenced(&catch_panic(|| find()).ok()??)),
            None if self.exposed.as_ref().is_some_and(|exposed| !exposed.contains(name)) => None,
            None => self.node.registered(name),
        }
    }

    /// Returns the exposed actor with this name, and its description.
    fn find(&self, name: &str) -> Option<(NamedActor, Arc<Service>)> {
        let actor = self.actor(name)?;
        let known = self.known.read().unwrap_or_else(PoisonError::into_inner).get(name).cloned();
        if let Some((id, service)) = known
            && id == actor.id()
        {
            return Some((actor, service));
        }
        let service = Arc::new(Service::new(&self.node, name, &actor));
        let mut known = self.known.write().unwrap_or_else(PoisonError::into_inner);
        if known.len() >= KNOWN_MAX {
            known.clear();
        }
        known.insert(name.into(), (actor.id(), service.clone()));
        drop(known);
        Some((actor, service))
    }

    /// Returns the exposed actor whose gRPC service has this full name.
    fn find_service(&self, full_name: &str) -> Option<(NamedActor, Arc<Service>)> {
        let known = self.names.read().unwrap_or_else(PoisonError::into_inner).get(full_name).cloned();
        if let Some(found) = known.and_then(|name| self.find(&name)) {
            return Some(found);
        }
        // If two names have the same service, the first one has it.
        let name = self.names().into_iter().find(|name| {
            let (package, service) = service(name);
            full_name.strip_prefix(&package).and_then(|rest| rest.strip_prefix('.')) == Some(&service)
        })?;
        let mut names = self.names.write().unwrap_or_else(PoisonError::into_inner);
        if names.len() >= KNOWN_MAX {
            names.clear();
        }
        names.insert(full_name.into(), name.clone());
        drop(names);
        self.find(&name)
    }

    /// Returns the names of all exposed actors.
    pub(crate) fn names(&self) -> Vec<String> {
        let names = self.node.registered_names().into_iter();
        let exposed = names.filter(|name| self.exposed.as_ref().is_none_or(|exposed| exposed.contains(name)));
        exposed.chain(self.references.keys().cloned()).collect::<BTreeSet<_>>().into_iter().collect()
    }

    /// Returns the actors that the client may use, each with the methods that it may call.
    pub(crate) fn services(&self, client: &Client) -> Vec<Arc<Service>> {
        self.names().into_iter().filter_map(|name| self.service(client, &name)).collect()
    }

    /// Returns the methods of an actor that the client may call, if there are any.
    pub(crate) fn service(&self, client: &Client, name: &str) -> Option<Arc<Service>> {
        let (_, service) = self.find(name)?;
        let may_call = |method: &Arc<Method>| self.access.allows(client, name, method.info);
        let service = if service.methods.iter().all(may_call) { service } else { service.only(may_call).into() };
        (!service.methods.is_empty()).then_some(service)
    }

    /// Returns the method that a client calls by the path `actor/method`, in the names of Rust or of gRPC.
    pub(crate) fn target(&self, client: &Client, path: &str, is_rpc: bool) -> Result<Target, Failure> {
        let routes = &self.routes[usize::from(is_rpc)];
        let known = routes.read().unwrap_or_else(PoisonError::into_inner).get(path).cloned();
        if let Some(route) = known
            && let Some(actor) = self.actor(&route.service.name)
            && actor.id() == route.id
            && self.access.allows(client, &route.service.name, route.method.info)
        {
            return Ok(Target { actor, service: route.service.clone(), method: route.method.clone() });
        }
        let target = self.find_target(client, path, is_rpc)?;
        let (service, method) = (target.service.clone(), target.method.clone());
        let mut routes = routes.write().unwrap_or_else(PoisonError::into_inner);
        if routes.len() >= KNOWN_MAX {
            routes.clear();
        }
        routes.insert(path.into(), Arc::new(Route { id: target.actor.id(), service, method }));
        Ok(target)
    }

    fn find_target(&self, client: &Client, path: &str, is_rpc: bool) -> Result<Target, Failure> {
        let names = path.rsplit_once('/');
        let expected = || Failure::new(Code::NotFound, "expected a path such as /actor/method");
        let (actor, method) = names.ok_or_else(expected)?;
        let unknown =
            || Failure::new(Code::Unimplemented, format_args!("the gateway exposes no method `{actor}/{method}`"));
        let found = if is_rpc { self.find_service(actor) } else { self.find(actor) };
        let (actor, service) = found.ok_or_else(unknown)?;
        let is_right = |known: &Method| if is_rpc { known.rpc == method } else { known.info.method() == method };
        let found = service.methods.iter().find(|known| is_right(known));
        let Some(found) = found.filter(|found| self.access.allows(client, &service.name, found.info)) else {
            let refused = service.refused.iter().find(|(info, _)| {
                (info.method() == method || pascal(info.method()) == method)
                    && self.access.allows(client, &service.name, info)
            });
            return Err(refused.map_or_else(unknown, |(_, why)| {
                let why = format!("other languages cannot call `{method}`: {why}");
                Failure::new(Code::Unimplemented, why)
            }));
        };
        let method = found.clone();
        Ok(Target { actor, service, method })
    }
}

impl Service {
    fn new(node: &Node, name: &str, actor: &NamedActor) -> Self {
        let (package, service) = service(name);
        let (mut methods, mut refused) = (BTreeMap::new(), Vec::new());
        for (info, types) in actor.methods() {
            if methods.contains_key(info.method()) {
                // The actor's own method is the first one.
                continue;
            }
            match Method::new(node, info, types) {
                Ok(method) => drop(methods.insert(info.method(), Arc::new(method))),
                Err(why) => {
                    tracing::warn!(actor = name, method = info.method(), %why, "not callable from other languages");
                    refused.push((info, why));
                }
            }
        }
        let methods = methods.into_values().collect();
        Self { name: name.into(), package, service, methods, refused, file: OnceLock::new() }
    }

    pub(crate) fn full_name(&self) -> String {
        format!("{}.{}", self.package, self.service)
    }

    /// Describes the service and its messages.
    pub(crate) fn file(&self) -> &File {
        self.file.get_or_init(|| File::new(&self.name, &self.package, &self.service, &self.methods))
    }

    /// Returns the service with some of its methods.
    fn only(&self, is_wanted: impl Fn(&Arc<Method>) -> bool) -> Self {
        Self {
            name: self.name.clone(),
            package: self.package.clone(),
            service: self.service.clone(),
            methods: self.methods.iter().filter(|method| is_wanted(method)).cloned().collect(),
            refused: Vec::new(),
            file: OnceLock::new(),
        }
    }
}
