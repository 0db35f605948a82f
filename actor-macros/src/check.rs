//! Checks for errors that are visible in the source. Each message says what to write instead.
//!
//! A parameter `kind` is the name of a method's attribute, "distributed" or "local", as the messages call the method.

use proc_macro2::{Ident, Span};
use syn::{
    Attribute, FnArg, GenericArgument, Generics, ItemImpl, ItemTrait, PathArguments, ReceiverKind, ReturnType, Safety,
    Signature, Type, TypePath,
};

use crate::{
    attr,
    diagnostics::Errors,
    method_generics::TypeList,
    model::{ActorOptions, Hook, Method, SelfParameter},
    tokens::{has_arguments, mentions, parameter_names, peeled, plain_name},
};

pub(crate) mod generics;
mod types;

pub(crate) use self::types::output_of_future;

/// The longest tuple that `actor_core::Arguments` is implemented for.
const PARAMETERS_MAX: usize = 12;

/// Names that distributed methods cannot have. A call `reference.name(..)` finds the methods of `ActorRef` before those
/// of the proxy. The list also has the methods of traits that `ActorRef` implements, if they are in scope everywhere or
/// named in its documentation.
const RESERVED: &[&str] = &[
    "id",
    "system",
    "is_local",
    "when_local",
    "downgrade",
    "stop",
    "terminated",
    // Clone, PartialEq, PartialOrd, Ord, Hash, Debug and Display, Serialize, Deref
    "clone",
    "clone_from",
    "eq",
    "ne",
    "partial_cmp",
    "lt",
    "le",
    "gt",
    "ge",
    "cmp",
    "max",
    "min",
    "clamp",
    "hash",
    "fmt",
    "serialize",
    "deref",
    // Implemented for every type: ToString, ToOwned, Into, TryInto
    "to_string",
    "to_owned",
    "clone_into",
    "into",
    "try_into",
];

/// Checks the header of the impl. Returns the name of the actor if the header is valid.
pub(crate) fn header(item: &ItemImpl, errors: &mut Errors) -> Option<Ident> {
    let before = errors.count();
    if let Some(keyword) = item.unsafety {
        errors.at(keyword, "an actor's impl cannot be `unsafe`: remove the keyword");
    }
    for parameter in item.generics.lifetimes() {
        errors.at(parameter, "an actor cannot borrow: let it own its state");
    }
    let ty = peeled(&item.self_ty);
    let Type::Path(TypePath { qself: None, path, .. }) = ty else {
        errors.at(ty, "an actor is a struct or an enum: write `impl Name { .. }`");
        return None;
    };
    let segment = path.segments.last()?;
    if let PathArguments::AngleBracketed(arguments) = &segment.arguments {
        for argument in &arguments.args {
            if let GenericArgument::Lifetime(lifetime) = argument
                && lifetime.ident != "static"
                // A lifetime that the impl declares was reported above.
                && item.generics.lifetimes().all(|declared| declared.lifetime != *lifetime)
            {
                errors.at(lifetime, "an actor cannot borrow: write `'static`");
            }
        }
    }
    if errors.count() > before {
        return None;
    }
    Some(segment.ident.clone())
}

/// Checks that there is an actor system: `actor_core` has no default one. Returns `None` if there is none.
pub(crate) fn system(options: &ActorOptions, errors: &mut Errors) -> Option<()> {
    if options.system.is_none()
        && let Some(path) = &options.krate
        && path.segments.len() == 1
        && path.segments.last().is_some_and(|segment| segment.ident == "actor_core")
    {
        errors.at(path, "`actor_core` has no actor system of its own: add `system = MySystem`");
        return None;
    }
    Some(())
}

/// Checks an impl under `extend`. Returns `None` if it cannot be one.
pub(crate) fn extension(
    item: &ItemImpl,
    options: &ActorOptions,
    hooks: &[Hook],
    reply_methods: &[Method],
    errors: &mut Errors,
) -> Option<()> {
    if let Some(name) = &options.name {
        errors.at(name, "the impl without `extend` names all methods of the actor: put this option there");
    }
    for ident in hooks.iter().map(|hook| &hook.ident).chain(reply_methods.iter().map(|reply| &reply.ident)) {
        errors.at(ident, "the runtime calls this method: move it into the impl without `extend`");
    }
    if has_arguments(&item.self_ty) {
        let message = "a generic actor has one impl with distributed methods: move these there, or into a protocol";
        errors.at(&item.self_ty, message);
        return None;
    }
    Some(())
}

/// Checks that a reentrant actor has methods that can interleave, and none with a `when` condition.
pub(crate) fn reentrant(options: &ActorOptions, methods: &[Method], errors: &mut Errors) {
    let Some(option) = options.reentrant else { return };
    if !methods.iter().any(|method| matches!(method.receiver, SelfParameter::Shared(_))) {
        let message = "only methods with `&self` interleave: add one, or remove `reentrant`";
        errors.add(syn::Error::new(option, message));
    }
    for when in methods.iter().filter_map(|method| method.options.when.as_ref()) {
        errors.at(when, "`when` does not work in a reentrant actor: wait inside the method instead");
    }
}

/// What `Self` stands for: the actor of an impl, or any actor that implements a protocol.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum SelfType {
    Actor,
    AnyActor,
}

/// Removes and reports each `timeout` that depends on a generic parameter. A method's description is a `static`, which
/// all types share.
pub(crate) fn timeouts(generics: &Generics, own: SelfType, methods: &mut [Method], errors: &mut Errors) {
    let mut generic = parameter_names(generics);
    if own == SelfType::AnyActor || !generic.is_empty() {
        generic.push(Ident::new("Self", Span::call_site()));
    }
    for method in methods {
        let generic = [generic.clone(), method.generics.names()].concat();
        if let Some(timeout) = method.options.timeout.take_if(|timeout| mentions(&*timeout, &generic)) {
            let message =
                "a method has one `timeout` for all types: use a constant that needs no `Self` or generic parameter";
            errors.at(timeout, message);
        }
    }
}

/// Reports duplicate names. Of two methods with the same name, only the first is kept, unless `#[cfg]` may choose
/// between them.
pub(crate) fn names(methods: &mut Vec<Method>, errors: &mut Errors) {
    let mut kept: Vec<Method> = Vec::new();
    for mut method in methods.drain(..) {
        // Two methods that both have a `#[cfg]` may never exist in the same build.
        let conditional = method.condition.is_some();
        let others: Vec<_> = kept.iter().filter(|other| !conditional || other.condition.is_none()).collect();
        let wire_name = chosen_wire_name(&method);
        if wire_name.is_some()
            && let Some(other) = others.iter().find(|other| chosen_wire_name(other) == wire_name)
        {
            let message = format!("`{}` already has this name: choose another one", other.name());
            errors.at(&method.options.name, message);
            method.options.name = None;
        }
        if others.iter().any(|other| other.name() == method.name()) {
            let message = format!("two distributed methods are named `{}`: rename one of them", method.name());
            errors.at(&method.ident, message);
        } else {
            kept.push(method);
        }
    }
    *methods = kept;
}

/// Returns the value of the option `name = ".."`.
fn chosen_wire_name(method: &Method) -> Option<String> {
    method.options.name.as_ref().map(syn::LitStr::value)
}

/// Checks one method, whose own attributes have been removed. `contexts` are the `#[ctx]` attributes of its inputs.
pub(crate) fn method(signature: &Signature, contexts: &[Option<Attribute>], kind: &str, errors: &mut Errors) {
    qualifiers(signature, kind, errors);
    name(signature, kind, errors);
    generics::bounds(signature, &[], kind, errors);
    receiver(signature, kind, errors);
    inputs(signature, contexts, kind, errors);
    if let ReturnType::Type(_, ty) = &signature.output {
        types::result(ty, kind, errors);
    }
}

/// Checks one constructor, in the same way as a method.
pub(crate) fn constructor(
    signature: &Signature,
    lists: &[TypeList],
    contexts: &[Option<Attribute>],
    errors: &mut Errors,
) {
    let kind = attr::DISTRIBUTED;
    qualifiers(signature, kind, errors);
    generics::bounds(signature, lists, kind, errors);
    if let Some(receiver) = signature.receiver() {
        errors.at(receiver, "a constructor has no `self` yet: remove this, and return `Self`");
    }
    inputs(signature, contexts, kind, errors);
    match &signature.output {
        ReturnType::Default => {
            errors.at(&signature.ident, "a constructor must return its actor: add `-> Self` or `-> Result<Self, E>`");
        }
        ReturnType::Type(_, ty) => types::result(ty, kind, errors),
    }
}

/// Checks the header of a protocol. Returns `None` if the trait cannot be one.
pub(crate) fn protocol(item: &ItemTrait, options: &ActorOptions, errors: &mut Errors) -> Option<()> {
    let before = errors.count();
    if let Some(keyword) = item.unsafety {
        errors.at(keyword, "a protocol cannot be `unsafe`: remove the keyword");
    }
    for parameter in item.generics.lifetimes() {
        errors.at(parameter, "a protocol cannot borrow: remove the lifetime");
    }
    if let Some(option) = options.reentrant {
        errors.add(syn::Error::new(option, "each actor decides whether it is reentrant: put `reentrant` on the impl"));
    }
    not_extended(options, errors);
    if errors.count() > before { None } else { Some(()) }
}

/// Rejects `#[async_trait]` on a protocol or its impl, and removes it. If that macro has run first, `signatures` have its
/// lifetime.
pub(crate) fn async_trait<'a>(
    attributes: &mut Vec<Attribute>,
    mut signatures: impl Iterator<Item = &'a Signature>,
    errors: &mut Errors,
) {
    let message = "a protocol has `async fn`s without `#[async_trait]`: remove that attribute";
    let is_it =
        |attribute: &mut Attribute| attribute.path().segments.last().is_some_and(|last| last.ident == "async_trait");
    if let Some(attribute) = attributes.extract_if(.., is_it).last() {
        errors.at(attribute, message);
    } else if let Some(signature) = signatures.find(|signature| is_of_async_trait(signature)) {
        errors.at(&signature.ident, message);
    }
}

/// Returns `true` if `#[async_trait]` has rewritten this signature.
pub(crate) fn is_of_async_trait(signature: &Signature) -> bool {
    signature.generics.lifetimes().any(|parameter| parameter.lifetime.ident == "async_trait")
}

/// Checks that a method of a protocol means the same for every actor that implements it.
pub(crate) fn method_of_protocol(method: &Method, protocol: &Ident, errors: &mut Errors) {
    if let Some(when) = &method.options.when {
        errors.at(when, "`when` depends on the actor, so a protocol cannot use it: remove this");
    }
    let types = method.parameters().map(|parameter| &parameter.ty).chain(&method.result);
    let types = types.chain(method.options.lists.iter().flat_map(|list| &list.types));
    for ty in types.filter(|ty| mentions(ty, &[Ident::new("Self", protocol.span())])) {
        errors.at(ty, format!("callers do not know the type of the actor: write `dyn {protocol}` instead of `Self`"));
    }
}

/// Checks the header of the impl of a protocol. Returns the name of the actor if it is valid.
pub(crate) fn implementation(item: &ItemImpl, options: &ActorOptions, errors: &mut Errors) -> Option<Ident> {
    let before = errors.count();
    not_extended(options, errors);
    no_reference(options, errors);
    if let Some(name) = &options.name {
        errors.at(name, "the protocol names its methods: put this option on the trait");
    }
    if let Some(choice) = &options.cancellation {
        errors.at(&choice.word, format!("put `{}` on the trait, or on the actor's own impl", choice.word));
    }
    let ident = header(item, errors);
    if errors.count() > before { None } else { ident }
}

/// Checks that an impl does not have the option `reference`.
pub(crate) fn no_reference(options: &ActorOptions, errors: &mut Errors) {
    if let Some(name) = &options.reference {
        errors.at(name, "`reference` names the references of a protocol: put this option on the trait");
    }
}

fn not_extended(options: &ActorOptions, errors: &mut Errors) {
    if let Some(option) = options.extend {
        errors.add(syn::Error::new(option, "`extend` is for a further `impl Actor { .. }`: remove it here"));
    }
}

fn qualifiers(signature: &Signature, kind: &str, errors: &mut Errors) {
    if let Some(keyword) = &signature.constness {
        errors.at(keyword, format!("a {kind} method cannot be `const`: remove the keyword"));
    }
    if let Safety::Unsafe(keyword) = &signature.safety {
        errors.at(keyword, format!("a {kind} method cannot be `unsafe`: remove the keyword"));
    }
    if let Some(abi) = &signature.abi {
        errors.at(abi, format!("a {kind} method cannot be `extern`: remove the keyword"));
    }
}

fn name(signature: &Signature, kind: &str, errors: &mut Errors) {
    let name = plain_name(&signature.ident);
    if RESERVED.contains(&name.as_str()) {
        let hint =
            if kind == attr::LOCAL { "" } else { " (`#[distributed(name = \"..\")]` can keep the name on the wire)" };
        errors.at(
            &signature.ident,
            format!("`{name}` is already a method of `ActorRef`, so callers could not reach this one: rename it{hint}"),
        );
    }
}

fn receiver(signature: &Signature, kind: &str, errors: &mut Errors) {
    let Some(receiver) = signature.receiver() else {
        errors.at(&signature.ident, format!("a {kind} method needs `&mut self` or `&self`"));
        return;
    };
    match &receiver.kind {
        ReceiverKind::Reference(_, Some(lifetime), _) if lifetime.ident == "static" => {
            errors.at(lifetime, format!("a {kind} method cannot name the lifetime of `self`: remove it"));
        }
        ReceiverKind::Reference(..) => {}
        ReceiverKind::Value => {
            errors
                .at(receiver, format!("a {kind} method cannot take the actor by value: write `&mut self` or `&self`"));
        }
        _ => errors.at(receiver, "write `&mut self` or `&self`"),
    }
}

fn inputs(signature: &Signature, contexts: &[Option<Attribute>], kind: &str, errors: &mut Errors) {
    let mut parameters = 0;
    let mut seen_context = false;
    for (input, context) in signature.inputs.iter().zip(contexts) {
        let FnArg::Typed(input) = input else {
            if let Some(attribute) = context {
                errors.at(
                    attribute,
                    "`self` cannot be the context: put `#[ctx]` on a parameter of type `&Context<Self>`",
                );
            }
            continue;
        };
        if let Some(attribute) = input.attrs.iter().find(|attribute| attr::is(attribute, "cfg")) {
            errors.at(attribute, "a parameter cannot have `#[cfg]`: write two methods with `#[cfg]` instead");
        }
        match context {
            Some(attribute) if seen_context => errors.at(attribute, "one `#[ctx]` is enough: remove this parameter"),
            Some(_) => {
                seen_context = true;
                if !matches!(peeled(&input.ty), Type::Reference(reference) if reference.mutability.is_none()) {
                    errors.at(&input.ty, "a `#[ctx]` parameter must have the type `&Context<Self>`");
                }
            }
            None => {
                parameters += 1;
                // Only the first parameter beyond the limit is reported.
                if parameters == PARAMETERS_MAX + 1 {
                    let message =
                        format!("a {kind} method takes at most 12 parameters: put some of them into a struct");
                    errors.at(&input.pat, message);
                }
                types::parameter(&input.ty, kind, errors);
            }
        }
    }
}
