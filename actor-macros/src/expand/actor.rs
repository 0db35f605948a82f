//! Expands a whole actor: the type of its proxy, and an unnamed block with everything else.

use proc_macro2::TokenStream;
use quote::quote;
use syn::WherePredicate;

use super::{
    common::{Common, allow},
    constructor, generic, message, method, named_list, on_reply, own_impl, proxy, table,
};
use crate::model::Actor;

/// Returns the bound that the user's own impl needs, if any, and the generated code.
pub(crate) fn expand(actor: &Actor) -> (Option<WherePredicate>, TokenStream) {
    let common = Common::of_own_impl(actor);
    let allow = allow();
    let condition = actor.condition.as_ref();
    let proxy_type = proxy::declaration(&common);
    let codec = generic::codec_trait(&common);
    let lists = named_list::traits(&common);
    let proxy = proxy::implementation(&common);
    let methods = actor.methods.iter().enumerate().map(|(index, method)| method::expand(&common, index, method));
    let table = table::expand(&common);
    let messages = message::expand(&common);
    let constructors = actor.constructors.iter().map(|each| constructor::expand(&common, each));
    let reply_methods = actor.reply_methods.iter().map(|each| on_reply::expand(&common, each));
    let one_impl = own_impl::one_generic_impl(&common);
    let checks = own_impl::checks(&common);
    let code = quote! {
        #one_impl

        #proxy_type

        #codec

        #lists

        #condition
        #allow
        const _: () = {
            #checks
            #proxy
            #(#methods)*
            #messages
            #table
            #(#constructors)*
            #(#reply_methods)*
        };
    };
    (common.bound(&quote!(Self)), code)
}
