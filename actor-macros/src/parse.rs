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
    hook::{self, Taken},
    model::{Actor, ActorOptions, Argument, Hook, Implementation, Method, MethodOptions, Parameter, Receiver},
    shape::{self, Role, Shape, Spelling},
    tokens,
};

/// Reads the impl, and removes this macro's own attributes from it. Returns `None` if it is not the impl of an actor.
pub(crate) fn actor(item: &mut ItemImpl, options: ActorOptions, errors: &mut Errors) -> Option<Actor> {
    for second in attr::take(&mut item.attrs, attr::DISTRIBUTED_ACTOR) {
        errors.at(second, "`#[distributed_actor]` is given twice: keep one");
    }
    let before = errors.count();
    let (mut methods, mut constructors, mut hooks) = (Vec::new(), Vec::new(), Vec::<Hook>::new());
    let (mut replies, mut undistributed) = (Vec::new(), Vec::new());
    let outer = &item.attrs;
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
                replies.extend(reply(function, errors));
            }
            ImplItem::Fn(function) => match hook::take(function, errors) {
                Taken::Hook(hook) if hooks.iter().any(|known| known.when == hook.when) => {
                    let name = hook.when.attribute();
                    errors.at(&hook.ident, format!("there is already a method under `#[{name}]`: remove one of them"));
                }
                Taken::Hook(hook) => hooks.push(hook),
                Taken::Wrong => {}
                Taken::None => match method(&mut function.attrs, &function.vis, &mut function.sig, false, errors) {
                    Some(constructor) if constructor.options.spawn => constructors.push(constructor),
                    Some(method) => methods.push(Method {
                        may_await: function.sig.asyncness.is_none() || may_await(function, outer),
                        ..method
                    }),
                    None => {}
                },
            },
            ImplItem::Const(item) => not_a_method(&mut item.attrs, errors),
            ImplItem::Type(item) => not_a_method(&mut item.attrs, errors),
            ImplItem::Macro(item) => not_a_method(&mut item.attrs, errors),
            _ => {}
        }
    }
    if errors.count() == before {
        check::reentrant(&options, &methods, errors);
    }
    check::names(&mut methods, errors);
    check::names(&mut constructors, errors);
    check::constructors_of(&item.generics, &mut constructors, errors);
    let ident = check::header(item, errors);
    undistributed.retain(|name| methods.iter().all(|method: &Method| method.ident != *name));
    match options.extend {
        Some(_) => check::extension(item, &options, (&hooks, &replies), errors)?,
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
        replies,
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
    let signatures =
        item.items.iter().filter_map(|item| if let TraitItem::Fn(it) = item { Some(&it.sig) } else { None });
    check::async_trait(&mut item.attrs, signatures, errors);
    // A refused method is left out, so that the impls and the references of the protocol cause no further errors.
    let (mut methods, mut is_valid) = (Vec::new(), true);
    for each in &mut item.items {
        match each {
            TraitItem::Fn(function) if check::is_of_async_trait(&function.sig) => {}
            TraitItem::Fn(function) => {
                methods.extend(method(&mut function.attrs, &item.vis, &mut function.sig, true, errors));
            }
            other => {
                errors.at(other, "a protocol can only have methods: move this to another trait");
                is_valid = false;
            }
        }
    }
    check::names(&mut methods, errors);
    methods.retain(|method| {
        let before = errors.count();
        check::method_of_protocol(method, &item.ident, errors);
        errors.count() == before
    });
    check::system(&options, errors)?;
    for parameter in item.generics.type_params_mut().filter(|parameter| !options.is_system(&parameter.ident)) {
        add_bounds_of_messages(parameter);
    }
    let (ident, (_, arguments, _)) = (item.ident.clone(), item.generics.split_for_impl());
    let mut generics = item.generics.clone();
    generics.params.insert(0, parse_quote!('__object));
    header.filter(|()| is_valid).map(|()| Actor {
        // With `'static`, rustc would not find that an `async fn` with a reference to this type is `Send`.
        ty: parse_quote!((dyn #ident #arguments + '__object)),
        ident,
        generics,
        options,
        condition: attr::condition(&item.attrs),
        methods,
        constructors: Vec::new(),
        replies: Vec::new(),
        hooks: Vec::new(),
        undistributed: Vec::new(),
        is_protocol: true,
    })
}

/// Adds `Send + 'static` to a parameter of a protocol. Each call needs them, so the user need not write them.
fn add_bounds_of_messages(parameter: &mut TypeParam) {
    parameter.colon_token.get_or_insert_default();
    let written: Vec<_> = parameter.bounds.iter().map(tokens::text).collect();
    let needed = [("Send", parse_quote!(::core::marker::Send)), ("'static", parse_quote!('static))];
    for (_, bound) in needed.into_iter().filter(|(text, _)| written.iter().all(|known| known != text)) {
        parameter.bounds.push(bound);
    }
}

/// Reads the impl of a protocol, and removes this macro's own attributes from it. Returns `None` if it is not valid.
pub(crate) fn implementation(
    item: &mut ItemImpl,
    options: ActorOptions,
    errors: &mut Errors,
) -> Option<Implementation> {
    let signatures =
        item.items.iter().filter_map(|item| if let ImplItem::Fn(it) = item { Some(&it.sig) } else { None });
    check::async_trait(&mut item.attrs, signatures, errors);
    for item in &mut item.items {
        let ImplItem::Fn(function) = item else { continue };
        attr::take_contexts(&mut function.sig);
        for name in attr::OF_METHODS {
            for attribute in attr::take(&mut function.attrs, name) {
                let message = match name {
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
    if let Some(option) = options.reentrant.filter(|_| is_open) {
        let message = "an impl for all instances of a protocol cannot be `reentrant`: write one for each instance";
        errors.add(syn::Error::new(option, message));
        return None;
    }
    Some(Implementation {
        is_open,
        protocol: parse_quote!(dyn #protocol),
        ty: (*item.self_ty).clone(),
        ident,
        generics: item.generics.clone(),
        options,
        condition: attr::condition(&item.attrs),
    })
}

/// Returns `true` if the protocol has a generic parameter that the actor's type does not determine.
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
    let is_free = |name| tokens::mentions(protocol, name) && !determined.0.iter().any(|ty| tokens::mentions(ty, name));
    tokens::parameter_names(generics).chunks(1).any(is_free)
}

/// Reads one method. Returns `None` if it is not distributed, or is invalid. The methods of a protocol are distributed
/// without an attribute.
fn method(
    attributes: &mut Vec<Attribute>,
    visibility: &Visibility,
    signature: &mut Signature,
    of_protocol: bool,
    errors: &mut Errors,
) -> Option<Method> {
    let marks = attr::take_marks(attributes);
    let contexts = attr::take_contexts(signature);
    if marks.is_empty() && !of_protocol {
        for attribute in contexts.iter().flatten() {
            errors
                .at(attribute, "`#[ctx]` is for methods under `#[distributed]`: pass the context as an argument here");
        }
        return None;
    }
    let (before, signature) = (errors.count(), &as_async(shape::with_impl_traits(signature)));
    for second in marks.iter().skip(1) {
        match attr::name_of_mark(second) {
            name if attr::is(&marks[0], name) => {
                errors.at(second, format!("`#[{name}]` is given twice: put all options into one"));
            }
            _ => errors.at(second, "a method is either `#[distributed]` or `#[local]`: keep one"),
        }
    }
    let options = marks.first().map_or_else(MethodOptions::default, |mark| attr::method_options(mark, errors));
    if options.spawn && of_protocol {
        errors.at(&marks[0], "a protocol cannot have constructors: put this into the actor's own impl");
    } else if options.spawn {
        check::constructor(signature, &contexts, errors);
    } else {
        check::method(signature, &contexts, options.local, errors);
    }
    if errors.count() > before {
        return None;
    }
    let declared = match &signature.output {
        ReturnType::Default => None,
        ReturnType::Type(_, ty) => Some(&**ty),
    };
    let delegated = declared.and_then(delegated).filter(|_| !options.spawn);
    // A local method hands over its result as it is, also a `&'static str`.
    let unchanged = delegated.or(declared.filter(|_| options.local));
    let returned =
        declared.filter(|_| unchanged.is_none()).map(|ty| (Shape::of(ty, Role::Result), shape::position(ty)));
    let owned = returned.as_ref().map(|(shape, at)| shape.owned(Spelling::Qualified, *at));
    Some(Method {
        ident: signature.ident.clone(),
        visibility: visibility.clone(),
        options,
        asynchronous: signature.asyncness.map(|keyword| keyword.span),
        may_await: true,
        receiver: signature.receiver().map_or(Receiver::None, receiver),
        arguments: arguments(signature, &contexts),
        lifetimes: lifetimes(signature),
        result: unchanged.cloned().or(owned),
        returned: returned.map(|(shape, _)| shape).filter(|shape| !shape.is_owned()),
        delegates: delegated.is_some(),
        attributes: attr::carried(attributes),
        condition: attr::condition(attributes),
    })
}

/// Reads a method under `#[on_reply]`. Returns `None` if it is invalid.
fn reply(function: &mut ImplItemFn, errors: &mut Errors) -> Option<Method> {
    let (before, ImplItemFn { attrs, vis, sig, .. }) = (errors.count(), function);
    for attribute in attr::take(attrs, attr::ON_REPLY) {
        if !matches!(attribute.meta, syn::Meta::Path(_)) {
            errors.at(attribute, "`#[on_reply]` takes no options");
        }
    }
    for other in attr::OF_METHODS.into_iter().flat_map(|name| attr::take(attrs, name)) {
        errors.at(other, "a method under `#[on_reply]` takes only the results of posts: write another method for this");
    }
    let contexts = attr::take_contexts(sig);
    let sig = &shape::with_impl_traits(sig);
    check::method(sig, &contexts, false, errors);
    if let ReturnType::Type(_, ty) = &sig.output {
        errors.at(ty, "a method under `#[on_reply]` returns nothing: remove the return type");
    }
    let mut arguments = arguments(sig, &contexts);
    let Some(Argument::Value(result)) = arguments.pop() else {
        errors.at(&sig.ident, "the last parameter of a method under `#[on_reply]` is the result of the post: add it");
        return None;
    };
    if !result.shape.is_owned() {
        let owned = tokens::text(result.shape.owned(Spelling::Plain, Span::call_site()));
        errors.at(&result.declared, format!("the result of a post is handed over, not lent: write `{owned}`"));
    }
    (errors.count() == before).then(|| Method {
        ident: sig.ident.clone(),
        visibility: vis.clone(),
        options: MethodOptions::default(),
        asynchronous: sig.asyncness.map(|keyword| keyword.span),
        may_await: true,
        receiver: sig.receiver().map_or(Receiver::None, receiver),
        arguments,
        lifetimes: lifetimes(sig),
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

fn receiver(receiver: &syn::Receiver) -> Receiver {
    match receiver.kind {
        ReceiverKind::Reference(_, _, Some(_)) => Receiver::Exclusive,
        _ => Receiver::Shared(receiver.self_token.span),
    }
}

fn arguments(signature: &Signature, contexts: &[Option<Attribute>]) -> Vec<Argument> {
    let typed: Vec<_> = signature.inputs.iter().zip(contexts).filter_map(typed).collect();
    let taken: Vec<_> = typed.iter().filter_map(|(pattern, ..)| written_name(pattern)).cloned().collect();
    let argument = |(index, (pattern, ty, is_context)): (usize, &(&Pat, &Type, bool))| match tokens::peeled(ty) {
        Type::Reference(reference) if *is_context => Argument::Context(reference.elem.clone()),
        _ => {
            let name = written_name(pattern).cloned().unwrap_or_else(|| free_name(index, pattern.span(), &taken));
            let shape = Shape::of(ty, Role::Parameter);
            let owned = shape.owned(Spelling::Qualified, shape::position(ty));
            Argument::Value(Box::new(Parameter { name, declared: (*ty).clone(), shape, ty: owned }))
        }
    };
    typed.iter().enumerate().map(argument).collect()
}

fn typed<'a>((input, context): (&'a FnArg, &Option<Attribute>)) -> Option<(&'a Pat, &'a Type, bool)> {
    match input {
        FnArg::Typed(input) => Some((&input.pat, &input.ty, context.is_some())),
        FnArg::Receiver(_) => None,
    }
}

/// Returns the name if the pattern is a plain identifier.
fn written_name(pattern: &Pat) -> Option<&Ident> {
    match pattern {
        Pat::Ident(pattern) => Some(&pattern.ident),
        _ => None,
    }
}

fn free_name(index: usize, at: Span, taken: &[Ident]) -> Ident {
    let mut text = format!("arg{index}");
    while taken.iter().any(|name| name == &text) {
        text.push('_');
    }
    tokens::ident(&text, at)
}

fn not_a_method(attributes: &mut Vec<Attribute>, errors: &mut Errors) {
    for attribute in attr::take_marks(attributes) {
        let name = attr::name_of_mark(&attribute);
        errors.at(attribute, format!("`#[{name}]` is for methods: put it on an `fn` or `async fn` of this impl"));
    }
}

/// Returns the signature of the `async fn` that a `fn` which returns `impl Future` stands for.
fn as_async(mut signature: Signature) -> Signature {
    if let (None, ReturnType::Type(arrow, declared)) = (&signature.asyncness, &signature.output)
        && let Type::ImplTrait(future) = tokens::peeled(declared)
        && let Some(output) = check::output_of_future(future)
    {
        (signature.asyncness, signature.output) =
            (Some(syn::Token![async](future.impl_token.span)), ReturnType::Type(*arrow, Box::new(output.clone())));
    }
    signature
}
