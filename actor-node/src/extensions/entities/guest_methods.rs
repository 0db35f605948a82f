//! The methods of a type of entities that guests may call.

use actor_core::{MethodInfo, NodeId, SystemError};
use actor_wire::forms;

/// What a program has said about the guests of one type, and the methods that the type has.
pub(crate) struct GuestSettings {
    pub(crate) is_open: bool,
    pub(crate) listed: Option<Vec<Box<str>>>,
    /// Returns the type's own methods, and those of its protocols.
    pub(crate) methods: fn() -> Vec<&'static MethodInfo>,
    /// `true` if the type may implement generic protocols, which it learns only when they are used.
    pub(crate) has_generic_protocols: bool,
}

/// The list of `Entities::guest_methods`. A generic method stands for all its instances.
pub(crate) struct GuestMethods(Vec<&'static MethodInfo>);

impl GuestSettings {
    /// Finds the listed methods. Returns `None` if the type is closed to guests, and an error for settings that cannot work.
    pub(super) fn check(&self) -> Result<Option<GuestMethods>, String> {
        match (self.is_open, &self.listed) {
            (false, None) => Ok(None),
            (false, Some(_)) => Err("`guest_methods` has no effect without `open_to_guests()`; add that".into()),
            (true, None) => Err("`open_to_guests` needs the methods that guests may call; add \
                 `.guest_methods([\"..\"])`, and leave out the methods that are meant for posts"
                .into()),
            (true, Some(names)) => {
                let methods = (self.methods)();
                let listed = names.iter().map(|name| self.find(name, &methods)).collect::<Result<_, _>>()?;
                Ok(Some(GuestMethods(listed)))
            }
        }
    }

    /// Finds the method that a name of the list stands for: `method`, or `Type::method`.
    fn find(&self, name: &str, methods: &[&'static MethodInfo]) -> Result<&'static MethodInfo, String> {
        let has_name = |method: &&MethodInfo| method.method() == name || full_name(method) == name;
        let mut found = methods.iter().copied().filter(has_name);
        if let Some(first) = found.next() {
            let Some(other) = found.find(|other| !is_same(first, other)) else { return Ok(first) };
            let first = full_name(first);
            let other = full_name(other);
            return Err(format!("`{name}` in `guest_methods` is ambiguous; write `{first}` or `{other}`"));
        }
        if self.has_generic_protocols
            && let Some(method) = MethodInfo::all().find(|method| method.is_of_protocol() && full_name(method) == name)
        {
            return Ok(method);
        }
        let mut names: Vec<_> = methods.iter().map(|method| format!("`{}`", method.method())).collect();
        names.sort();
        names.dedup();
        let names = names.join(", ");
        let advice = if self.has_generic_protocols { ", or as `Trait::method` for a generic protocol" } else { "" };
        Err(format!("`guest_methods` lists the unknown method `{name}`; name each method as one of [{names}]{advice}"))
    }
}

impl GuestMethods {
    pub(super) fn contains(&self, method: &MethodInfo) -> bool {
        self.0.iter().any(|listed| is_same(listed, method))
    }
}

/// Returns the error for a guest's call of a method that is not listed. `node` hosts the entity.
#[cold]
pub(super) fn unlisted(method: &str, node: NodeId) -> SystemError {
    let why = format!(
        "{method} is not open to guests: on node {node}, list it in `Entities::guest_methods`, or accept this peer in \
         `NodeBuilder::trust`"
    );
    forms::forbidden(&why)
}

/// Returns `true` if both are the same method in the source, perhaps with other generic arguments.
fn is_same(one: &MethodInfo, other: &MethodInfo) -> bool {
    one.method() == other.method() && one.actor() == other.actor() && one.module() == other.module()
}

fn full_name(method: &MethodInfo) -> String {
    format!("{}::{}", method.actor(), method.method())
}
