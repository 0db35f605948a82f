//! The model of an actor, built from an impl that was read and checked.
//!
//! An actor's *own impl* is the one without `extend` and without a trait. A *further impl* has `extend`.

use proc_macro2::{Span, TokenStream};
use syn::{Attribute, GenericParam, Generics, Ident, Lifetime, LitStr, Path, Type, Visibility};

use crate::{
    method_generics::{ListedInstance, MethodGenerics, TypeList},
    shape::BorrowShape,
};

/// An own impl, a further impl, or a protocol: a trait under `#[distributed_actor]`.
pub(crate) struct Actor {
    /// The type of the impl, with its generics.
    pub(crate) ty: Type,
    /// The last segment of its path.
    pub(crate) ident: Ident,
    pub(crate) generics: Generics,
    pub(crate) options: ActorOptions,
    /// The condition under which the whole impl exists.
    pub(crate) condition: Option<CfgCondition>,
    pub(crate) methods: Vec<Method>,
    /// The functions under `#[distributed(spawn)]`.
    pub(crate) constructors: Vec<Method>,
    /// The methods under `#[on_reply]`. The last parameter of each is its `result`, and not among its `arguments`.
    pub(crate) reply_methods: Vec<Method>,
    /// At most one of each kind.
    pub(crate) hooks: Vec<Hook>,
    /// The names of the methods that are not distributed. A call of one through a reference gets an error that says so.
    pub(crate) undistributed: Vec<Ident>,
    /// `true` for a trait. `ty` is then its trait object.
    pub(crate) is_protocol: bool,
}

impl Actor {
    /// Returns `true` if this impl lets the method run while others are pending.
    pub(crate) fn interleaves(&self, method: &Method) -> bool {
        self.options.reentrant.is_some() && matches!(method.receiver, SelfParameter::Shared(_))
    }

    /// Returns `true` if a method or a hook of this impl takes `&mut self`, so that the actor cannot be a cloned server.
    ///
    /// The hooks for start and stop run on the original. A method under `#[cfg]` is left to the check at the spawn.
    pub(crate) fn is_exclusive(&self) -> bool {
        let is_exclusive =
            |method: &Method| matches!(method.receiver, SelfParameter::Exclusive) && method.condition.is_none();
        let runs_on_clone = |hook: &&Hook| !matches!(hook.event, HookEvent::Start | HookEvent::Stop);
        self.methods.iter().any(is_exclusive) || self.hooks.iter().filter(runs_on_clone).any(|hook| hook.is_exclusive)
    }

    /// Returns the parameters in which the instances of a protocol differ: all but its lifetime and its actor system.
    ///
    /// `Subscriber<u8>` is an instance of `Subscriber<E>`. An impl has no such parameters.
    pub(crate) fn instance_generics(&self) -> Generics {
        if !self.is_protocol {
            return Generics::default();
        }
        let is_of_instance = |parameter: &&GenericParam| match parameter {
            GenericParam::Type(parameter) => !self.options.is_system(&parameter.ident),
            GenericParam::Const(_) => true,
            GenericParam::Lifetime(_) => false,
        };
        let params = self.generics.params.iter().filter(is_of_instance).cloned().collect();
        Generics { params, ..Generics::default() }
    }
}

/// The impl of a protocol for an actor.
pub(crate) struct Implementation {
    /// The protocol's trait object.
    pub(crate) protocol: Type,
    /// The actor's type.
    pub(crate) ty: Type,
    /// The last segment of its path.
    pub(crate) ident: Ident,
    pub(crate) generics: Generics,
    pub(crate) options: ActorOptions,
    pub(crate) condition: Option<CfgCondition>,
    /// `true` if one type of actor implements many instances of a generic protocol, as in `impl<E> Sink<E> for Log`.
    pub(crate) is_open: bool,
    /// `true` if a method of this impl takes `&mut self`, and has no `#[cfg]`.
    pub(crate) is_exclusive: bool,
}

/// A method that the runtime calls.
pub(crate) struct Hook {
    pub(crate) event: HookEvent,
    pub(crate) ident: Ident,
    pub(crate) asynchronous: bool,
    /// `true` under `#[on_stop(always)]`.
    pub(crate) is_always: bool,
    /// `true` if it takes `&mut self`.
    pub(crate) is_exclusive: bool,
    pub(crate) arguments: Vec<HookArgument>,
}

/// The event on which a hook is called.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum HookEvent {
    Start,
    Stop,
    Terminated,
    Reminder,
}

/// An argument of a hook, in the order of its signature.
pub(crate) enum HookArgument {
    /// A parameter under `#[ctx]`: the type behind its `&`.
    Context(Box<Type>),
    /// The event's data, such as the exit reason.
    Value,
}

/// The options of `#[distributed_actor(..)]`.
#[derive(Default)]
pub(crate) struct ActorOptions {
    pub(crate) system: Option<Type>,
    pub(crate) krate: Option<Path>,
    pub(crate) name: Option<LitStr>,
    /// Where the user wrote `reentrant`.
    pub(crate) reentrant: Option<Span>,
    pub(crate) cancellation: Option<Cancellation>,
    /// Where the user wrote `extend`.
    pub(crate) extend: Option<Span>,
    /// The name of the trait for the references to a protocol's actors.
    pub(crate) reference: Option<Ident>,
}

impl ActorOptions {
    /// Returns `true` if this generic parameter is the actor system.
    pub(crate) fn is_system(&self, parameter: &Ident) -> bool {
        self.system.as_ref().is_some_and(|system| crate::tokens::is_named(system, &parameter.to_string()))
    }
}

/// The option `complete` or `cancellable`.
pub(crate) struct Cancellation {
    /// The option as the user wrote it, for errors to point at.
    pub(crate) word: Ident,
    pub(crate) completes: bool,
}

/// A method under `#[distributed]` or `#[local]`, or a constructor.
pub(crate) struct Method {
    pub(crate) ident: Ident,
    pub(crate) visibility: Visibility,
    pub(crate) options: MethodOptions,
    /// `None` for a `fn`, else where the user wrote `async`.
    pub(crate) asynchronous: Option<Span>,
    /// `false` if the body is known to have no await.
    pub(crate) may_await: bool,
    pub(crate) receiver: SelfParameter,
    pub(crate) arguments: Vec<Argument>,
    pub(crate) lifetimes: Vec<Lifetime>,
    pub(crate) generics: MethodGenerics,
    /// The type of the reply, in its owned form. `None` if the signature declares no return type.
    pub(crate) result: Option<Type>,
    /// The shape of the declared return type, if that borrows, as `&'static str` does.
    pub(crate) returned: Option<BorrowShape>,
    /// `true` if the method returns its reply in a `Delegated<..>`.
    pub(crate) delegates: bool,
    /// The attributes that are copied to the proxy's method: docs and deprecation.
    pub(crate) attributes: Vec<Attribute>,
    pub(crate) condition: Option<CfgCondition>,
}

/// The options of `#[distributed(..)]` or `#[local(..)]`.
#[derive(Default)]
pub(crate) struct MethodOptions {
    /// `true` under `#[local]`.
    pub(crate) local: bool,
    pub(crate) name: Option<LitStr>,
    pub(crate) cancellation: Option<Cancellation>,
    pub(crate) urgent: bool,
    pub(crate) idempotent: bool,
    /// A constant `Duration`.
    pub(crate) timeout: Option<syn::Expr>,
    /// The method that tells whether a call may run.
    pub(crate) when: Option<Ident>,
    /// `true` if the user says that the return type is a `Result`, whatever its name.
    pub(crate) result: bool,
    /// `true` for a constructor.
    pub(crate) spawn: bool,
    /// Each `for T in [..]`.
    pub(crate) lists: Vec<TypeList>,
}

/// The `self` parameter of a method.
#[derive(Clone, Copy)]
pub(crate) enum SelfParameter {
    /// `&self`, and its position in the source.
    Shared(Span),
    /// `&mut self`
    Exclusive,
    /// None, for a constructor.
    None,
}

/// An argument of a method, in the order of its signature.
pub(crate) enum Argument {
    /// A parameter under `#[ctx]`: the type behind its `&`.
    Context(Box<Type>),
    Value(Box<Parameter>),
}

/// A parameter that is sent with the call.
pub(crate) struct Parameter {
    /// The name in the proxy: `arg0` and so on if the source has a pattern.
    pub(crate) name: Ident,
    /// The type that callers pass, and the method gets.
    pub(crate) declared: Type,
    pub(crate) shape: BorrowShape,
    /// The owned type that travels.
    pub(crate) ty: Type,
}

/// The predicate of all `#[cfg(..)]` on an item.
pub(crate) struct CfgCondition(pub(crate) TokenStream);

impl Method {
    /// Returns the name, without `r#`.
    pub(crate) fn name(&self) -> String {
        crate::tokens::plain_name(&self.ident)
    }

    pub(crate) fn parameters(&self) -> impl Iterator<Item = &Parameter> {
        self.arguments.iter().filter_map(|argument| match argument {
            Argument::Value(parameter) => Some(&**parameter),
            Argument::Context(_) => None,
        })
    }

    /// Returns `true` if the method has generic parameters of its own, or is a constructor that lists those of its impl.
    pub(crate) fn is_generic(&self) -> bool {
        self.has_lists() || !self.generics.declared.params.is_empty()
    }

    /// Returns `true` for a generic local method without lists.
    pub(crate) fn takes_any_types(&self) -> bool {
        self.is_generic() && !self.has_lists()
    }

    pub(crate) fn has_lists(&self) -> bool {
        !self.options.lists.is_empty()
    }

    /// Returns `true` if generic code can call the method with a type parameter of its own.
    pub(crate) fn has_named_list(&self) -> bool {
        self.options.lists.iter().any(|list| list.name.is_some())
    }

    /// Returns the method's entries in the tables. A method without lists has one.
    pub(crate) fn instances(&self) -> Vec<ListedInstance<'_>> {
        ListedInstance::all(&self.options.lists)
    }

    pub(crate) fn uses_context(&self) -> bool {
        self.arguments.iter().any(|argument| matches!(argument, Argument::Context(_)))
    }
}
