//! The descriptions of the methods of generic protocols.
//!
//! `Subscriber<Price>` and `Subscriber<Trade>` must differ in the names of their methods, by which calls are dispatched. A
//! `static` cannot be generic, and a constant cannot name a type. So each instance gets its descriptions at its first use.

use std::{
    any::{TypeId, type_name},
    cell::RefCell,
    collections::BTreeMap,
    sync::Mutex,
};

use actor_wire::{assumptions::type_names, lock};

use crate::MethodInfo;

type Methods = &'static [&'static MethodInfo];

/// Returns the description of a method of one instance.
pub type Instance = fn() -> &'static MethodInfo;

/// Returns the description of the method `$method` of `$actor`. It is a macro, so that it adds no function to a method.
macro_rules! info_of {
    ($method:ty, $actor:ty) => {
        match <$method as $crate::Method<$actor>>::INSTANCE {
            Some(instance) => instance(),
            None => <$method as $crate::Method<$actor>>::INFO,
        }
    };
}

pub(crate) use info_of;

/// The program has a fixed number of instances, which limits both tables.
static INSTANCES: Mutex<BTreeMap<TypeId, Methods>> = Mutex::new(BTreeMap::new());

thread_local! {
    /// This thread's cache of `INSTANCES`, so that calls share no lock.
    static USED: RefCell<BTreeMap<TypeId, Methods>> = const { RefCell::new(BTreeMap::new()) };
}

/// Returns the descriptions of the `generic` methods for one instance. `I` belongs to their protocol alone, and has the
/// instance's generic arguments.
#[must_use]
pub fn instance<I: 'static>(generic: Methods) -> Methods {
    methods_of(TypeId::of::<I>(), type_name::<I>(), generic)
}

/// Finds a method by a name with generic arguments, among the instances that the program has used.
#[must_use]
pub fn find_instance_method(name: &str) -> Option<&'static MethodInfo> {
    lock(&INSTANCES).values().flat_map(|methods| methods.iter().copied()).find(|method| method.name() == name)
}

/// Looks up the descriptions of an instance, and creates them at its first use. They are leaked, because calls need
/// them as `'static`.
#[inline(never)]
fn methods_of(id: TypeId, name: &str, generic: Methods) -> Methods {
    let shared = || {
        *lock(&INSTANCES).entry(id).or_insert_with(|| {
            let arguments = type_names::instance_arguments(name);
            let mut methods = Vec::<&'static MethodInfo>::with_capacity(generic.len());
            for method in generic {
                methods.push(Box::leak(Box::new(method.with_arguments(&arguments))));
            }
            methods.leak()
        })
    };
    // A thread that is ending may have lost its table.
    USED.try_with(|used| *used.borrow_mut().entry(id).or_insert_with(shared)).unwrap_or_else(|_| shared())
}
