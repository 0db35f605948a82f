//! Expands a protocol: the trait that actors implement, and the code that calls it on an actor of any type.
//!
//! An `async fn` cannot be called on a trait object. So the trait gets a hidden supertrait, in which each method has a
//! twin that takes owned arguments and boxes its future. Every type that implements the protocol gets that supertrait,
//! too: see `twins.rs`.
//!
//! Each method has two thunks. One runs on an actor of a known type, and calls the method. The other runs on a trait
//! object, and calls the twin.

use proc_macro2::TokenStream;
use quote::{format_ident, quote, quote_spanned};
use syn::{
    FnArg, GenericArgument, Generics, ItemTrait, PathArguments, ReturnType, TraitBound, TraitItem, TraitItemFn,
    TypeImplTrait, TypeParamBound, parse_quote, token,
    visit_mut::{self, VisitMut},
};

use super::{
    answer, chain,
    common::{Common, allow, unbounded},
    generic, generic_method, instance, method, named_list, proxy, reference, table, twins,
};
use crate::{fragments, model::Actor, tokens};

pub(crate) fn expand(mut item: ItemTrait, protocol: &Actor) -> TokenStream {
    let mut common = Common::new(protocol);
    let supertraits = Supertraits::of(&item, &common);
    common.chain = supertraits.chain(&common, quote!(()));
    let support = &common.support;
    let object = common.object_trait();
    item.colon_token.get_or_insert_default();
    item.supertraits.push(parse_quote!(#object));
    // The model has the valid methods, in the order of the trait. Refused ones are declared all the same, so that their
    // impls cause no further errors. Their `#[ctx]` is gone, so the name of the type has to tell.
    let mut valid = protocol.methods.iter().peekable();
    for function in functions(&mut item) {
        let uses_context = match valid.next_if(|method| method.ident == function.sig.ident) {
            Some(method) => {
                add_bounds(function, generic_method::shared_across_awaits(&common, method));
                method.uses_context()
            }
            None => tokens::mentions(&function.sig.inputs, &[format_ident!("Context")]),
        };
        declare(function, uses_context, &common);
    }
    let condition = &protocol.condition;
    let allow = allow();
    let declaration = proxy::declaration(&common);
    let implementation = proxy::implementation(&common);
    let implementor = implementor(&common);
    let any_object = any_object(&common);
    let methods =
        protocol.methods.iter().enumerate().map(|(index, method)| method::description(&common, index, method));
    let on_objects = protocol.methods.iter().map(|method| method::implementation(&any_object, method));
    let on_actors = protocol.methods.iter().map(|method| method::implementation(&implementor, method));
    let object_traits = twins::traits(&common);
    let codec = generic::codec_trait(&common);
    let lists = named_list::traits(&common);
    let reference_trait = reference::declaration(&common, &item.vis);
    let reference_impls = [&implementor, &any_object].map(reference::implementation);
    let object_impl = twins::impls(&implementor);
    let ident = common.protocol();
    let actor = &implementor.ty;
    let names = table::names_are_new(&common);
    let entries = table::entries(&implementor);
    let method_list = table::method_list(&common);
    let view = view(&common, &supertraits);
    let inherits = inherits(&common, &supertraits);
    let probes = &supertraits.probes;
    let instance = instance::declaration(&common);
    let upcast = upcast(&common, &any_object);
    let unbounded = unbounded(&common.codec_generics);
    let reachable = supertraits.reachable(&implementor);
    let answers = answer::declarations(&item, &common);
    let (declared, _, bounds) = reachable.split_for_impl();
    quote! {
        #item

        #declaration

        #codec

        #object_traits

        #lists

        #reference_trait

        #condition
        #allow
        const _: () = {
            #probes
            #instance
            #implementation
            #view
            #(#methods)*
            #(#on_objects)*
            #(#on_actors)*
            #names
            #method_list
            #inherits
            #object_impl
            #upcast
            #answers
            #(#reference_impls)*

            #[automatically_derived]
            impl #unbounded #support::IsProtocol for dyn #ident {}

            #[automatically_derived]
            impl #declared #support::Protocol<#actor> for dyn #ident #bounds {
                const METHODS: &'static [#support::Entry<#actor>] = #entries;
                fn of(__actor: &mut #actor) -> &mut Self {
                    __actor
                }
            }
        };
    }
}

/// The supertraits of a protocol, some of which may be protocols, too.
struct Supertraits {
    /// The trait object of each, and the constant that says whether it is a protocol. There is no constant if its only
    /// argument depends on the actor system, or if it has a const parameter. It is then taken for a protocol.
    objects: Vec<(TokenStream, Option<TokenStream>)>,
    /// The constants that ask the compiler.
    probes: TokenStream,
}

impl Supertraits {
    fn of(item: &ItemTrait, common: &Common<'_>) -> Self {
        let support = &common.support;
        let mut objects = Vec::new();
        let mut probes = TokenStream::new();
        for (index, bound) in item.supertraits.iter().enumerate() {
            let TypeParamBound::Trait(bound) = bound else { continue };
            let Some(probed) = probed(bound, common) else { continue };
            let object = quote!(dyn #bound);
            let name = format_ident!("__IS_PROTOCOL_{index}");
            if tokens::mentions(&probed, &common.parameters) {
                objects.push((object, None));
                continue;
            }
            probes.extend(quote! {
                const #name: ::core::primitive::bool = {
                    use #support::NotProtocol as _;
                    <#support::MaybeProtocol<dyn #probed>>::IS_PROTOCOL
                };
            });
            objects.push((object, Some(quote!(#name))));
        }
        // Those without a constant go last, because the chain ends at one that turns out not to be a protocol.
        objects.sort_by_key(|(_, is_protocol)| is_protocol.is_none());
        Self { objects, probes }
    }

    /// Returns the chain of their views, followed by `rest`.
    fn chain(&self, common: &Common<'_>, rest: TokenStream) -> TokenStream {
        let support = &common.support;
        let mut chain = rest;
        for (object, is_protocol) in self.objects.iter().rev() {
            let is_protocol = is_protocol.clone().unwrap_or_else(|| quote!(true));
            chain = quote!(#support::Supertrait<#object, #is_protocol, #chain>);
        }
        chain
    }

    /// Returns the generics of an implementor, with a `Reachable` bound for each supertrait that has a constant. The
    /// bound demands that other nodes can also find the implementor's impl of that protocol.
    fn reachable(&self, implementor: &Common<'_>) -> Generics {
        let Common { support, ty, bounded, .. } = implementor;
        let mut generics = bounded.clone();
        for (object, is_protocol) in &self.objects {
            if let Some(is_protocol) = is_protocol {
                let bound = parse_quote!(#support::Supertrait<#object, #is_protocol, ()>: #support::Reachable<#ty>);
                generics.make_where_clause().predicates.push(bound);
            }
        }
        generics
    }
}

/// Returns the trait by which the compiler can tell whether a supertrait is a protocol, or `None` if it visibly is not.
///
/// A constant cannot name generic parameters, so `()` stands in for them. A lone argument in a protocol without
/// instances can only depend on the actor system, and stays as it is.
fn probed(bound: &TraitBound, common: &Common<'_>) -> Option<TraitBound> {
    if tokens::mentions(bound, &[format_ident!("Self")]) {
        return None;
    }
    let mut probed = bound.clone();
    let list = match &mut probed.path.segments.last_mut()?.arguments {
        PathArguments::None => return Some(probed),
        PathArguments::Parenthesized(_) => return None,
        PathArguments::AngleBracketed(list) => &mut list.args,
    };
    let has_stand_ins = common.instance.is_some() || list.len() > 1;
    let constants: Vec<_> = common.generics.const_params().map(|parameter| parameter.ident.clone()).collect();
    for argument in list {
        let is_constant = match &*argument {
            GenericArgument::Type(ty) => constants.iter().any(|constant| tokens::is_named(ty, &constant.to_string())),
            GenericArgument::Const(_) => true,
            _ => return None,
        };
        if has_stand_ins && !is_constant && tokens::mentions(&*argument, &common.parameters) {
            *argument = parse_quote!(());
        }
    }
    Some(probed)
}

/// Generates the impl by which a reference to any protocol that extends this one converts into a reference to it.
fn upcast(common: &Common<'_>, any_object: &Common<'_>) -> TokenStream {
    let support = &common.support;
    let protocol = common.protocol();
    let object = &any_object.ty;
    let (declared, _, bounds) = any_object.generics.split_for_impl();
    quote! {
        #[automatically_derived]
        impl #declared #support::SupertraitOf<#object> for dyn #protocol #bounds {}
    }
}

/// Generates the view through which the protocol's methods are called on an actor, or on a protocol that extends it.
fn view(common: &Common<'_>, supertraits: &Supertraits) -> TokenStream {
    let support = &common.support;
    let protocol = common.protocol();
    let called = quote!(__Called);
    let rest = supertraits.chain(common, quote!(__Rest));
    let chain::GeneratedView { ty, mut generics, items } = chain::view(common, &quote!(dyn #protocol), &rest);
    let has_kind = parse_quote!(<#called as #support::Callable>::Context: #support::ContextKind);
    generics.make_where_clause().predicates.push(has_kind);
    let (declared, _, bounds) = generics.split_for_impl();
    let target = quote!(#support::Viewed::__target(self));
    let methods = common.actor.methods.iter().map(|method| proxy::method(common, method, &target, Some(&called)));
    quote! {
        #items
        impl #declared #ty #bounds {
            #(#methods)*
        }
    }
}

/// Generates the impl by which a test lists the methods of the protocol's supertraits.
fn inherits(common: &Common<'_>, supertraits: &Supertraits) -> TokenStream {
    let support = &common.support;
    let protocol = common.protocol();
    let chain = supertraits.chain(common, quote!(__Rest));
    let mut generics = common.codec_generics.clone();
    generics.params.push(parse_quote!(__Rest));
    generics.make_where_clause().predicates.push(parse_quote!(#chain: #support::Inherits));
    let (declared, _, bounds) = generics.split_for_impl();
    quote! {
        #[automatically_derived]
        impl #declared #support::Inherits<__Rest> for dyn #protocol #bounds {
            fn add_methods(__methods: &mut #support::TypedMethods) {
                <#chain as #support::Inherits>::add_methods(__methods);
            }
        }
    }
}

fn functions(item: &mut ItemTrait) -> impl Iterator<Item = &mut TraitItemFn> {
    item.items.iter_mut().filter_map(|item| match item {
        TraitItem::Fn(function) => Some(function),
        _ => None,
    })
}

fn add_bounds(function: &mut TraitItemFn, bounds: Vec<syn::WherePredicate>) {
    if !bounds.is_empty() {
        function.attrs.push(parse_quote!(#[allow(clippy::multiple_bound_locations)]));
        function.sig.generics.make_where_clause().predicates.extend(bounds);
    }
}

/// Rewrites the user's declaration. The future of an `async fn` gets the bound `Send`. The method gets a bound on
/// `Self` that trait objects do not meet, so that `dyn Protocol` is a valid type.
fn declare(function: &mut TraitItemFn, uses_context: bool, common: &Common<'_>) {
    let Common { support, system, .. } = common;
    let signature = &mut function.sig;
    if let Some(keyword) = signature.asyncness.take() {
        let output = match &signature.output {
            ReturnType::Default => quote!(()),
            ReturnType::Type(_, ty) => quote!(#ty),
        };
        let future = quote_spanned! {keyword.span=>
            -> impl ::core::future::Future<Output = #output> + ::core::marker::Send
        };
        signature.output = parse_quote!(#future);
        for parameter in signature.generics.type_params_mut() {
            parameter.colon_token.get_or_insert_default();
            parameter.bounds.push(parse_quote!(::core::marker::Send));
        }
        for input in &mut signature.inputs {
            if let FnArg::Typed(input) = input {
                SendBounds.visit_type_mut(&mut input.ty);
            }
        }
        if let Some(body) = &mut function.default {
            *body = fragments::block(token::Brace::default(), quote!(async move #body));
        }
    } else if let ReturnType::Type(_, ty) = &mut signature.output
        && let syn::Type::ImplTrait(future) = tokens::peeled_mut(ty)
        && !tokens::mentions(&future.bounds, &[format_ident!("Send")])
    {
        future.bounds.push(parse_quote!(::core::marker::Send));
    }
    let bound = if !uses_context {
        quote!(::core::marker::Sized)
    } else if common.codec.is_none() {
        quote!(#support::DistributedActor)
    } else {
        quote!(#support::DistributedActor<System = #system>)
    };
    signature.generics.make_where_clause().predicates.push(parse_quote!(Self: #bound));
}

/// Adds `Send` to each `impl Trait` among the parameters, which the future of their method holds.
struct SendBounds;

impl VisitMut for SendBounds {
    fn visit_type_impl_trait_mut(&mut self, ty: &mut TypeImplTrait) {
        visit_mut::visit_type_impl_trait_mut(self, ty);
        ty.bounds.push(parse_quote!(::core::marker::Send));
    }

    fn visit_type_reference_mut(&mut self, reference: &mut syn::TypeReference) {
        // `&impl Trait + Send` would need parentheses, and `Sync`.
        let _ = reference;
    }
}

/// Returns the [`Common`] for any actor that implements the protocol.
fn implementor<'a>(common: &Common<'a>) -> Common<'a> {
    let Common { support, system, .. } = common;
    let ty = quote!(__Actor);
    let ident = common.protocol();
    let bounds = quote!(#ident + #support::DistributedActor<System = #system> + #support::Implements<dyn #ident>);
    Common { is_object: false, context: quote!(#support::Context<#ty>), ..generic_over(common, ty, &bounds) }
}

/// Returns the [`Common`] for the trait object of the protocol, or of any protocol that extends it.
fn any_object<'a>(common: &Common<'a>) -> Common<'a> {
    let Common { support, system, context, .. } = common;
    let object = common.object_trait();
    let bounds = quote!(?::core::marker::Sized + #object + #support::Callable<System = #system, Context = #context>);
    generic_over(common, quote!(__Object), &bounds)
}

/// Returns a [`Common`] whose type is the new generic parameter `ty`, with these `bounds`.
fn generic_over<'a>(common: &Common<'a>, ty: TokenStream, bounds: &TokenStream) -> Common<'a> {
    let mut generics = common.codec_generics.clone();
    generics.params.push(parse_quote!(#ty: #bounds));
    let mut bounded = generics.clone();
    bounded.make_where_clause().predicates.extend(common.bound(&ty));
    Common { checked: ty.clone(), ty, bounded, generics, ..common.clone() }
}
