//! Builds the model from the impl. Invalid parts are reported and left out.

use proc_macro2::Span;
use syn::{
    AssocType, Attribute, FnArg, Generics, Ident, ImplItem, ImplItemFn, ItemImpl, ItemTrait, Pat, Path, ReceiverKind,
    ReturnType, Signature, TraitItem, Type, TypeParam, Visibility, parse_quote, spanned::Spanned, visit::Visit,
};

use crate::{
    attr,
    awaits::may_await,
    check,
    diagnostics::Errors,
    hook::{self, FoundHook},
    method_generics::{ListName, MethodGenerics, Signatures},
    model::{Actor, ActorOptions, Argument, Hook, Implementation, Method, MethodOptions, Parameter, SelfParameter},
    shape::{self, BorrowShape, Spelling, UsedAs},
    tokens,
};

/// Reads the impl, and removes this macro's own attributes from it. Returns `None` if it is not the impl of an actor.
pub(crate) fn actor(item: &mut ItemImpl, options: ActorOptions, errors: &mut Errors) -> Option<Actor> {
    for second in attr::take(&mut item.attrs, attr::DISTRIBUTED_ACTOR) {
        errors.at(second, "`#[distributed_actor]` is given twice: keep one");
    }
    let before = errors.count();
    let mut methods = Vec::new();
    let mut constructors = Vec::new();
    let mut hooks = Vec::<Hook>::new();
    let mut reply_methods = Vec::new();
    let mut undistributed = Vec::new();
    let outer = &item.attrs;
    let generics = &item.generics;
    for item in &mut item.items {
        if let ImplItem::Fn(function) = item
            && function.sig.receiver().is_some()
            && !function.attrs.iter().any(attr::is_mark)
            && !undistributed.contains(&function.sig.ident)
        {
            undistributed.push(function.sig.ident.clone());
        }
        match item {
            ImplItem::Fn(function) if function.attrs.iter().any(|attribute| attr::is(attribute, attr::ON_REPLY)) => {
                reply_methods.extend(reply_method(function, errors));
            }
            ImplItem::Fn(function) => match hook::take(function, errors) {
                FoundHook::Hook(hook) if hooks.iter().any(|known| known.event == hook.event) => {
                    let name = hook.event.attribute();
                    errors.at(&hook.ident, format!("there is already a method under `#[{name}]`: remove one of them"));
                }
                FoundHook::Hook(hook) => hooks.push(hook),
                FoundHook::Invalid => {}
                FoundHook::None => {
                    let read = method(
                        &mut function.attrs,
                        &function.vis,
                        &mut function.sig,
                        DeclaredIn::Impl,
                        generics,
                        errors,
                    );
                    let Some(mut method) = read else { continue };
                    if method.options.spawn {
                        constructors.push(method);
                    } else {
                        // A `fn` that returns `impl Future` counts as async, and may wait without an await in its body.
                        method.may_await = function.sig.asyncness.is_none() || may_await(function, outer);
                        methods.push(method);
                    }
                }
            },
            ImplItem::Const(item) => not_a_method(&mut item.attrs, errors),
            ImplItem::Type(item) => not_a_method(&mut item.attrs, errors),
            ImplItem::Macro(item) => not_a_method(&mut item.attrs, errors),
            _ => {}
        }
    }
    // The only method with `&self` may have been left out for an error of its own.
    if errors.count() == before {
        check::reentrant(&options, &methods, errors);
    }
    check::timeouts(&item.generics, check::SelfType::Actor, &mut methods, errors);
    check::names(&mut methods, errors);
    check::names(&mut constructors, errors);
    check::generics::shared_names(methods.iter_mut().chain(&mut constructors), errors);
    check::no_reference(&options, errors);
    let ident = check::header(item, errors);
    // Under `#[cfg]`, a name may occur both with and without the attribute. The proxy can have it only once.
    undistributed.retain(|name| methods.iter().all(|method: &Method| method.ident != *name));
    match options.extend {
        Some(_) => check::extension(item, &options, &hooks, &reply_methods, errors)?,
        None => check::system(&options, errors)?,
    }
    Some(Actor {
        ty: (*item.self_ty).clone(),
        ident: ident?,
        generics: item.generics.clone(),
        options,
        condition: attr::condition(&item.attrs),
        methods,
        constructors,
        reply_methods,
        hooks,
        undistributed,
        is_protocol: false,
    })
}

/// Reads the trait, and removes this macro's own attributes from it. Returns `None` if it cannot be a protocol.
pub(crate) fn protocol(item: &mut ItemTrait, options: ActorOptions, errors: &mut Errors) -> Option<Actor> {
    for second in attr::take(&mut item.attrs, attr::DISTRIBUTED_ACTOR) {
        errors.at(second, "`#[distributed_actor]` is given twice: keep one");
    }
    let header = check::protocol(item, &options, errors);
    let signatures = item.items.iter().filter_map(|item| match item {
        TraitItem::Fn(function) => Some(&function.sig),
        _ => None,
    });
    check::async_trait(&mut item.attrs, signatures, errors);
    // A refused method is left out, so that the impls and the references of the protocol cause no further errors.
    let mut methods = Vec::new();
    let mut is_valid = true;
    for each in &mut item.items {
        match each {
            // Reported above, once for the whole trait.
            TraitItem::Fn(function) if check::is_of_async_trait(&function.sig) => {}
            TraitItem::Fn(function) => {
                let read = method(
                    &mut function.attrs,
                    &item.vis,
                    &mut function.sig,
                    DeclaredIn::Protocol,
                    &item.generics,
                    errors,
                );
                methods.extend(read);
            }
            other => {
                errors.at(other, "a protocol can only have methods: move this to another trait");
                is_valid = false;
            }
        }
    }
    check::timeouts(&item.generics, check::SelfType::AnyActor, &mut methods, errors);
    check::names(&mut methods, errors);
    methods.retain(|method| {
        let before = errors.count();
        check::method_of_protocol(method, &item.ident, errors);
        errors.count() == before
    });
    check::generics::shared_names(methods.iter_mut(), errors);
    if let Some(reference) = &options.reference {
        name_all_lists(&mut methods, reference);
    }
    check::system(&options, errors)?;
    for parameter in item.generics.type_params_mut().filter(|parameter| !options.is_system(&parameter.ident)) {
        add_bounds_of_messages(parameter);
    }
    let ident = item.ident.clone();
    let (_, arguments, _) = item.generics.split_for_impl();
    let mut generics = item.generics.clone();
    // The lifetime of the trait object below.
    generics.params.insert(0, parse_quote!('__object));
    if header.is_none() || !is_valid {
        return None;
    }
    Some(Actor {
        // With `'static`, rustc would not find that an `async fn` with a reference to this type is `Send`.
        ty: parse_quote!((dyn #ident #arguments + '__object)),
        ident,
        generics,
        options,
        condition: attr::condition(&item.attrs),
        methods,
        constructors: Vec::new(),
        reply_methods: Vec::new(),
        hooks: Vec::new(),
        undistributed: Vec::new(),
        is_protocol: true,
    })
}

/// Gives each list a name, by which the methods of the trait `reference` can demand its types.
fn name_all_lists(methods: &mut [Method], reference: &Ident) {
    for method in methods {
        let prefix = format!("__{}_{}", tokens::plain_name(reference), method.name());
        for list in &mut method.options.lists {
            let name = format!("{prefix}_{}", tokens::plain_name(&list.parameter));
            list.name.get_or_insert(ListName::Hidden(tokens::ident(&name, list.parameter.span())));
        }
    }
}

/// Adds `Send + 'static` to a parameter of a protocol. Each call needs them, so the user need not write them.
fn add_bounds_of_messages(parameter: &mut TypeParam) {
    parameter.colon_token.get_or_insert_default();
    let written: Vec<_> = parameter.bounds.iter().map(tokens::text).collect();
    let needed = [("Send", parse_quote!(::core::marker::Send)), ("'static", parse_quote!('static))];
    for (text, bound) in needed {
        if written.iter().all(|known| known != text) {
            parameter.bounds.push(bound);
        }
    }
}

/// Reads the impl of a protocol, and removes this macro's own attributes from it. Returns `None` if it is not valid.
pub(crate) fn implementation(
    item: &mut ItemImpl,
    options: ActorOptions,
    errors: &mut Errors,
) -> Option<Implementation> {
    let signatures = item.items.iter().filter_map(|item| match item {
        ImplItem::Fn(function) => Some(&function.sig),
        _ => None,
    });
    check::async_trait(&mut item.attrs, signatures, errors);
    for item in &mut item.items {
        let ImplItem::Fn(function) = item else { continue };
        attr::take_contexts(&mut function.sig);
        for name in attr::OF_METHODS {
            for attribute in attr::take(&mut function.attrs, name) {
                let message = match name {
                    attr::DISTRIBUTED if matches!(attribute.meta, syn::Meta::List(_)) => {
                        "the protocol decides this for all actors: put these options on the trait's method".to_owned()
                    }
                    attr::DISTRIBUTED => "all methods of a protocol are distributed anyway: remove this".to_owned(),
                    attr::LOCAL => "the protocol decides this for all actors: put `#[local]` into the trait".to_owned(),
                    _ => format!("`#[{name}]` belongs to the actor, not to a protocol: put it into its own impl"),
                };
                errors.at(attribute, message);
            }
        }
    }
    check::system(&options, errors)?;
    let ident = check::implementation(item, &options, errors)?;
    let (protocol, _) = item.trait_.as_ref()?;
    let is_open = is_open(&item.generics, protocol, &item.self_ty);
    if is_open && let Some(option) = options.reentrant {
        let message = "an impl for all instances of a protocol cannot be `reentrant`: write one for each instance";
        errors.add(syn::Error::new(option, message));
        return None;
    }
    let is_exclusive = item.items.iter().any(|item| match item {
        ImplItem::Fn(function) => tokens::takes_mut_self(&function.sig) && attr::condition(&function.attrs).is_none(),
        _ => false,
    });
    Some(Implementation {
        is_open,
        is_exclusive,
        protocol: parse_quote!(dyn #protocol),
        ty: (*item.self_ty).clone(),
        ident,
        generics: item.generics.clone(),
        options,
        condition: attr::condition(&item.attrs),
    })
}

/// Returns `true` if the protocol has a generic parameter that the actor's type does not determine, as in
/// `impl<E> Sink<E> for Log`. One type of actor then implements many instances of the protocol.
fn is_open(generics: &Generics, protocol: &Path, actor: &Type) -> bool {
    /// Collects the types in bounds such as `Item = T`.
    struct Determined(Vec<Type>);
    impl Visit<'_> for Determined {
        fn visit_assoc_type(&mut self, binding: &AssocType) {
            self.0.push(binding.ty.clone());
        }
    }
    let mut determined = Determined(vec![actor.clone()]);
    determined.visit_generics(generics);
    tokens::parameter_names(generics).into_iter().any(|name| {
        let name = [name];
        let is_determined = determined.0.iter().any(|ty| tokens::mentions(ty, &name));
        tokens::mentions(protocol, &name) && !is_determined
    })
}

/// Where a method stands. An impl has to mark its distributed methods, and a protocol does not.
#[derive(Clone, Copy, PartialEq)]
enum DeclaredIn {
    Impl,
    Protocol,
}

/// Reads one method or constructor, and removes this macro's own attributes from it. Returns `None` if it is not
/// distributed, or is invalid. `outer` has the generics of its impl or protocol.
fn method(
    attributes: &mut Vec<Attribute>,
    visibility: &Visibility,
    signature: &mut Signature,
    declared_in: DeclaredIn,
    outer: &Generics,
    errors: &mut Errors,
) -> Option<Method> {
    let of_protocol = declared_in == DeclaredIn::Protocol;
    let marks = attr::take_marks(attributes);
    let contexts = attr::take_contexts(signature);
    if marks.is_empty() && !of_protocol {
        for attribute in contexts.iter().flatten() {
            errors
                .at(attribute, "`#[ctx]` is for methods under `#[distributed]`: pass the context as an argument here");
        }
        return None;
    }
    let before = errors.count();
    for second in marks.iter().skip(1) {
        let name = attr::name_of_mark(second);
        if attr::is(&marks[0], name) {
            errors.at(second, format!("`#[{name}]` is given twice: put all options into one"));
        } else {
            errors.at(second, "a method is either `#[distributed]` or `#[local]`: keep one");
        }
    }
    let mut options = marks.first().map_or_else(MethodOptions::default, |mark| attr::method_options(mark, errors));
    let takes_any_type = options.local && !of_protocol && options.lists.is_empty();
    let written = &signature.generics;
    let signature = as_async(signature.clone());
    let signatures = if takes_any_type {
        Signatures::with_any_types(signature)
    } else {
        Signatures::with_lists(signature, &options.lists)
    };
    let signature = &signatures.of_call;
    // An invalid option may be the list that would be reported as missing.
    let may_lack_list =
        errors.count() > before && marks.iter().any(|mark| tokens::mentions(mark, &[quote::format_ident!("for")]));
    if !may_lack_list && !takes_any_type {
        check::generics::lists(signature, &options, outer, errors);
    }
    if options.spawn && of_protocol {
        errors.at(&marks[0], "a protocol cannot have constructors: put this into the actor's own impl");
    } else if options.spawn {
        check::constructor(signature, &options.lists, &contexts, errors);
    } else {
        let kind = if options.local { attr::LOCAL } else { attr::DISTRIBUTED };
        check::method(signature, &contexts, kind, errors);
    }
    if errors.count() > before {
        return None;
    }
    // An id has the types in the order of their parameters, whatever the order of the options.
    let parameters = [outer, written].map(tokens::parameter_names).concat();
    options.lists.sort_by_key(|list| parameters.iter().position(|name| *name == list.parameter));
    let declared = match &signature.output {
        ReturnType::Default => None,
        ReturnType::Type(_, ty) => Some(&**ty),
    };
    let delegated = if options.spawn { None } else { declared.and_then(delegated) };
    let mut result = None;
    let mut returned = None;
    if let Some(reply) = delegated {
        result = Some(reply.clone());
    } else if options.local {
        // A local method hands over its result as it is, also a `&'static str`.
        result = declared.cloned();
    } else if let Some(ty) = declared {
        let shape = BorrowShape::of(ty, UsedAs::Result);
        result = Some(shape.owned(Spelling::Qualified, shape::position(ty)));
        if !shape.is_owned() {
            returned = Some(shape);
        }
    }
    Some(Method {
        ident: signature.ident.clone(),
        visibility: visibility.clone(),
        options,
        asynchronous: signature.asyncness.map(|keyword| keyword.span),
        may_await: true,
        receiver: signature.receiver().map_or(SelfParameter::None, receiver),
        arguments: arguments(&signatures, &contexts),
        lifetimes: lifetimes(signature),
        generics: MethodGenerics::of(written, &signatures),
        result,
        returned,
        delegates: delegated.is_some(),
        attributes: attr::carried(attributes),
        condition: attr::condition(attributes),
    })
}

/// Reads a method under `#[on_reply]`. Returns `None` if it is invalid.
fn reply_method(function: &mut ImplItemFn, errors: &mut Errors) -> Option<Method> {
    let before = errors.count();
    let ImplItemFn { attrs, vis, sig, .. } = function;
    for attribute in attr::take(attrs, attr::ON_REPLY) {
        if !matches!(attribute.meta, syn::Meta::Path(_)) {
            errors.at(attribute, "`#[on_reply]` takes no options");
        }
    }
    for other in attr::OF_METHODS.into_iter().flat_map(|name| attr::take(attrs, name)) {
        errors.at(other, "a method under `#[on_reply]` takes only the results of posts: write another method for this");
    }
    let contexts = attr::take_contexts(sig);
    let signatures = Signatures::with_lists(sig.clone(), &[]);
    let sig = &signatures.of_call;
    for parameter in tokens::parameter_names(&sig.generics) {
        errors.at(parameter, "a method under `#[on_reply]` cannot be generic: write one method for each type");
    }
    check::method(sig, &contexts, attr::DISTRIBUTED, errors);
    if let ReturnType::Type(_, ty) = &sig.output {
        errors.at(ty, "a method under `#[on_reply]` returns nothing: remove the return type");
    }
    let mut arguments = arguments(&signatures, &contexts);
    let Some(Argument::Value(result)) = arguments.pop() else {
        errors.at(&sig.ident, "the last parameter of a method under `#[on_reply]` is the result of the post: add it");
        return None;
    };
    if !result.shape.is_owned() {
        let owned = tokens::text(result.shape.owned(Spelling::Plain, Span::call_site()));
        errors.at(&result.declared, format!("the result of a post is handed over, not lent: write `{owned}`"));
    }
    if errors.count() > before {
        return None;
    }
    Some(Method {
        ident: sig.ident.clone(),
        visibility: vis.clone(),
        options: MethodOptions::default(),
        asynchronous: sig.asyncness.map(|keyword| keyword.span),
        may_await: true,
        receiver: sig.receiver().map_or(SelfParameter::None, receiver),
        arguments,
        lifetimes: lifetimes(sig),
        generics: MethodGenerics::default(),
        result: Some(result.ty),
        returned: None,
        delegates: false,
        attributes: attr::carried(attrs),
        condition: attr::condition(attrs),
    })
}

/// Returns the type of the reply if `ty` is written as `Delegated<T>`.
fn delegated(ty: &Type) -> Option<&Type> {
    match tokens::arguments_of(ty, "Delegated")[..] {
        [reply] => Some(reply),
        _ => None,
    }
}

fn lifetimes(signature: &Signature) -> Vec<syn::Lifetime> {
    signature.generics.lifetimes().map(|parameter| parameter.lifetime.clone()).collect()
}

fn receiver(receiver: &syn::Receiver) -> SelfParameter {
    match receiver.kind {
        ReceiverKind::Reference(_, _, Some(_)) => SelfParameter::Exclusive,
        _ => SelfParameter::Shared(receiver.self_token.span),
    }
}

/// Reads the inputs after `self`. `contexts` has the `#[ctx]` attribute of each input, if it has one.
fn arguments(signatures: &Signatures, contexts: &[Option<Attribute>]) -> Vec<Argument> {
    let mut typed = Vec::new();
    for (inputs, context) in signatures.of_call.inputs.iter().zip(&signatures.of_callers.inputs).zip(contexts) {
        if let (FnArg::Typed(input), FnArg::Typed(of_callers)) = inputs {
            typed.push((input, &*of_callers.ty, context));
        }
    }
    let taken: Vec<_> = typed.iter().filter_map(|(input, ..)| written_name(&input.pat)).cloned().collect();
    let mut arguments = Vec::new();
    for (index, (input, of_callers, context)) in typed.into_iter().enumerate() {
        let declared = &*input.ty;
        if context.is_some()
            && let Type::Reference(reference) = tokens::peeled(declared)
        {
            arguments.push(Argument::Context(reference.elem.clone()));
            continue;
        }
        let name = written_name(&input.pat).cloned().unwrap_or_else(|| free_name(index, input.pat.span(), &taken));
        let shape = BorrowShape::of(declared, UsedAs::Parameter);
        let ty = shape.owned(Spelling::Qualified, shape::position(declared));
        arguments.push(Argument::Value(Box::new(Parameter { name, declared: of_callers.clone(), shape, ty })));
    }
    arguments
}

/// Returns the name if the pattern is a plain identifier.
fn written_name(pattern: &Pat) -> Option<&Ident> {
    match pattern {
        Pat::Ident(pattern) => Some(&pattern.ident),
        _ => None,
    }
}

/// Returns a name for a parameter that is written as a pattern. It differs from all names that are `taken`.
fn free_name(index: usize, at: Span, taken: &[Ident]) -> Ident {
    let mut text = format!("arg{index}");
    while taken.iter().any(|name| name == &text) {
        text.push('_');
    }
    tokens::ident(&text, at)
}

/// Reports and removes `#[distributed]` and `#[local]` on an item that is not a function.
fn not_a_method(attributes: &mut Vec<Attribute>, errors: &mut Errors) {
    for attribute in attr::take_marks(attributes) {
        let name = attr::name_of_mark(&attribute);
        errors.at(attribute, format!("`#[{name}]` is for methods: put it on an `fn` or `async fn` of this impl"));
    }
}

/// Returns the signature of the `async fn` that a `fn` which returns `impl Future` stands for.
fn as_async(mut signature: Signature) -> Signature {
    if signature.asyncness.is_none()
        && let ReturnType::Type(arrow, declared) = &signature.output
        && let Type::ImplTrait(future) = tokens::peeled(declared)
        && let Some(output) = check::output_of_future(future)
    {
        signature.asyncness = Some(syn::Token![async](future.impl_token.span));
        signature.output = ReturnType::Type(*arrow, Box::new(output.clone()));
    }
    signature
}
