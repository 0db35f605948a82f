impl Greeter {
    /// Runs on whichever node the greeter lives on.
    fn hello(&mut self, name: String) -> String {
        format!("{}, {name}!", self.greeting)
    }
    fn reset(&mut self) {
        self.served = 0;
    }
}
#[allow(
    deprecated,
    missing_docs,
    missing_debug_implementations,
    nonstandard_style,
    unreachable_pub,
    unused,
    unused_qualifications,
    private_bounds,
    private_interfaces,
    unnameable_types,
    single_use_lifetimes,
    clippy::all,
    clippy::pedantic,
    clippy::nursery
)]
/// The distributed methods of `Greeter`, which are called through its references.
pub struct GreeterMethods(::distributed_actor::__macro::Target<Greeter>);
#[allow(
    deprecated,
    missing_docs,
    missing_debug_implementations,
    nonstandard_style,
    unreachable_pub,
    unused,
    unused_qualifications,
    private_bounds,
    private_interfaces,
    unnameable_types,
    single_use_lifetimes,
    clippy::all,
    clippy::pedantic,
    clippy::nursery
)]
const _: () = {
    const __IS_SOUND: ::core::primitive::bool = {
        let _ = ::distributed_actor::__macro::assert_state::<Greeter>();
        true
    };
    const _: [(); __IS_SOUND as ::core::primitive::usize] = [()];
    type __Checked = ::distributed_actor::__macro::Checked<Greeter, __IS_SOUND>;
    #[automatically_derived]
    impl ::distributed_actor::__macro::NumberedOwnImpl<0usize> for Greeter {}
    #[automatically_derived]
    impl Greeter {
        pub(crate) const __OWN_IMPL: ::distributed_actor::__macro::OwnImplInfo = ::distributed_actor::__macro::OwnImplInfo {
            actor: "Greeter",
            module: ::core::module_path!(),
            prefix: ::core::concat!(::core::module_path!(), "::Greeter"),
            length: 1usize,
            completes: ::core::option::Option::None,
        };
    }
    #[automatically_derived]
    impl ::distributed_actor::__macro::Callable for Greeter {
        type System = ::distributed_actor::__macro::DefaultSystem;
        type Methods = GreeterMethods;
        type Message = __Message;
        type Context = ::distributed_actor::__macro::Context<Greeter>;
        const CALLED: &'static [&'static ::distributed_actor::__macro::MethodInfo] = const {
            &__JoinedTable::new(&[&__hello_info], __LaterImpls::CALLED)
        }
            .items();
    }
    #[automatically_derived]
    impl ::distributed_actor::__macro::Proxy<__Checked> for GreeterMethods {
        fn new(target: ::distributed_actor::__macro::Target<Greeter>) -> Self {
            Self(target)
        }
        fn target(&self) -> &::distributed_actor::__macro::Target<Greeter> {
            &self.0
        }
    }
    #[doc(hidden)]
    #[automatically_derived]
    impl<__Next: ?::core::marker::Sized> ::core::ops::Deref for GreeterMethods
    where
        for<'__any> ::distributed_actor::__macro::Slot<
            0usize,
        >: ::distributed_actor::__macro::Chain<Greeter, Methods = __Next>,
    {
        type Target = __Next;
        #[inline]
        fn deref(&self) -> &__Next {
            <::distributed_actor::__macro::Slot<
                0usize,
            > as ::distributed_actor::__macro::Chain<Greeter>>::methods(&self.0)
        }
    }
    impl GreeterMethods {
        #[cfg_attr(not(doctest), doc = " Runs on whichever node the greeter lives on.")]
        fn hello(
            &self,
            name: String,
        ) -> ::distributed_actor::__macro::Call<'_, __hello, Greeter> {
            self.0.call::<__hello>((name,))
        }
    }
    #[doc(hidden)]
    impl GreeterMethods
    where
        for<'__any> ::distributed_actor::__macro::ActorRef<
            Greeter,
        >: ::distributed_actor::__macro::PutDistributedOnTheMethod<Greeter>,
    {
        #[inline]
        pub fn reset(&self) {}
    }
    #[doc(hidden)]
    enum __hello {}
    static __hello_info: ::distributed_actor::__macro::MethodInfo = ::distributed_actor::__macro::MethodInfo::new(::distributed_actor::__macro::MethodParts {
        name: ::core::concat!(
            ::core::concat!(::core::module_path!(), "::Greeter"), "::hello"
        ),
        module: ::core::module_path!(),
        actor: "Greeter",
        method: "hello",
        parameters: &[
            ::distributed_actor::__macro::Parameter {
                name: "name",
                ty: "String",
            },
        ],
        result: "String",
        error: ::core::option::Option::None,
        docs: "Runs on whichever node the greeter lives on.",
        signature: "(String) -> String",
        is_async: false,
        uses_context: false,
        completes: false,
        is_urgent: false,
        constructs: false,
        is_exclusive: true,
        of_protocol: false,
        position: 0usize,
    });
    ::distributed_actor::__macro::inventory::submit! {
        ::distributed_actor::__macro::Registered(& __hello_info)
    }
    const __hello_is_result: ::core::primitive::bool = {
        const __IS_RESULT: ::core::primitive::bool = {
            use ::distributed_actor::__macro::NotResult as _;
            <::distributed_actor::__macro::Probe<String>>::IS_RESULT
        };
        fn hello<__T: ::core::marker::Send + 'static>()
        where
            ::distributed_actor::__macro::RequirementIn<
                ::distributed_actor::__macro::DefaultSystem,
            >: ::distributed_actor::__macro::Codec<__T>,
        {}
        let _ = hello::<String>;
        let _ = hello::<
            <::distributed_actor::__macro::ReplyOf<
                String,
                __IS_RESULT,
                __hello_error_form,
            > as ::distributed_actor::__macro::Carried>::Value,
        >;
        let _ = hello::<
            <::distributed_actor::__macro::ReplyOf<
                String,
                __IS_RESULT,
                __hello_error_form,
            > as ::distributed_actor::__macro::Carried>::Error,
        >;
        __IS_RESULT
    };
    type __Checked_hello<__Type> = ::distributed_actor::__macro::Checked<
        __Type,
        { __hello_is_result },
    >;
    const __hello_error_form: ::core::primitive::u8 = ::distributed_actor::__macro::error_form!(
        ::distributed_actor::__macro::RequirementIn <
        ::distributed_actor::__macro::DefaultSystem >, String, true
    );
    #[automatically_derived]
    impl ::distributed_actor::__macro::Method<Greeter> for __hello
    where
        Greeter: ::distributed_actor::__macro::AssumedSend,
    {
        type Args = __Checked_hello<(String,)>;
        type Reply = ::distributed_actor::__macro::ReplyOf<
            String,
            { __hello_is_result },
            { __hello_error_form },
        >;
        const INFO: &'static ::distributed_actor::__macro::MethodInfo = &__hello_info;
        fn invoke<'__call>(
            __actor: &'__call mut Greeter,
            __context: &'__call ::distributed_actor::__macro::Context<Greeter>,
            __arguments: Self::Args,
        ) -> impl ::core::future::Future<
            Output = ::distributed_actor::__macro::Returned<Self, Greeter>,
        > + ::core::marker::Send + '__call {
            let (__argument0,) = __arguments;
            ::core::future::ready(
                <Self::Reply as ::distributed_actor::__macro::Reply<
                    ::distributed_actor::__macro::RequirementOf<Greeter>,
                >>::split(
                    <::distributed_actor::__macro::As<
                        String,
                        { __hello_is_result },
                    > as ::distributed_actor::__macro::InForm<
                        { __hello_error_form },
                    >>::returned(<Greeter>::hello(__actor, __argument0)),
                ),
            )
        }
        #[inline]
        fn pack<__Sent>(
            __arguments: Self::Args,
            __send: impl ::core::ops::FnOnce(
                <Greeter as ::distributed_actor::__macro::Callable>::Message,
            ) -> __Sent,
        ) -> ::core::result::Result<__Sent, Self::Args> {
            let __message: __Checked_hello<__Message> = __Message::__hello(
                ::distributed_actor::__macro::Packing::pack(__arguments),
            );
            ::core::result::Result::Ok(__send(__message))
        }
    }
    #[doc(hidden)]
    #[repr(usize)]
    pub enum __Message {
        __hello(
            ::distributed_actor::__macro::Packed<
                __Checked_hello<(String,)>,
                {
                    ::distributed_actor::__macro::is_short::<
                        __Checked_hello<(String,)>,
                    >()
                },
            >,
        ),
        __Impossible(::distributed_actor::__macro::Never),
    }
    #[automatically_derived]
    impl ::distributed_actor::__macro::Message<__Checked> for __Message {
        #[inline]
        fn open<__Open: ::distributed_actor::__macro::Open<__Checked>>(
            self,
            __open: __Open,
        ) -> __Open::Output {
            match self {
                __Message::__hello(__packed) => {
                    __open
                        .with::<
                            __hello,
                        >(::distributed_actor::__macro::Packing::unpack(__packed))
                }
                __Message::__Impossible(__never) => match __never {}
            }
        }
    }
    use ::distributed_actor::__macro::NoExtension as _;
    type __LaterImpls = ::distributed_actor::__macro::Extended<__Checked, 1>;
    type __JoinedTable<__Item> = ::distributed_actor::__macro::Joined<
        __Item,
        { 1usize + __LaterImpls::FROM },
    >;
    #[automatically_derived]
    impl ::distributed_actor::__macro::DistributedActor for Greeter
    where
        Greeter: ::distributed_actor::__macro::AssumedSend,
    {
        const METHODS: &'static [::distributed_actor::__macro::Entry<Self>] = const {
            &__JoinedTable::new(
                &[::distributed_actor::__macro::Entry::<__Checked>::of::<__hello>()],
                __LaterImpls::METHODS,
            )
        }
            .items();
        const HAS_REENTRANT_PROTOCOL: ::core::primitive::bool = {
            use ::distributed_actor::__macro::NoParts as _;
            <::distributed_actor::__macro::Parts<Self, 0usize>>::IS_REENTRANT
        };
        const __NAME: ::core::option::Option<&'static ::core::primitive::str> = ::core::option::Option::Some(
            "Greeter",
        );
    }
    #[automatically_derived]
    impl ::distributed_actor::__macro::Mark<::distributed_actor::__macro::OwnImpl>
    for Greeter {}
    #[automatically_derived]
    impl ::distributed_actor::__macro::MethodList for Greeter
    where
        Greeter: ::distributed_actor::__macro::AssumedSend,
    {
        const FORWARDS: &'static [::distributed_actor::__macro::Forward<Self>] = const {
            &__JoinedTable::new(
                &[::distributed_actor::__macro::Forward::<__Checked>::of::<__hello>()],
                __LaterImpls::FORWARDS,
            )
        }
            .items();
    }
};
