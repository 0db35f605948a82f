/// Keeps the time.
pub trait Clock: Sync + __ClockObject {
    #[cfg(unix)]
    fn wake(
        &mut self,
        ctx: &Context<Self>,
        who: ActorRef<dyn Clock>,
    ) -> impl ::core::future::Future<Output = Result<(), Late>> + ::core::marker::Send
    where
        Self: ::distributed_actor::__macro::DistributedActor;
    fn ring(&self) -> impl ::core::future::Future<Output = ()> + ::core::marker::Send
    where
        Self: ::core::marker::Sized,
    {
        async move {
            println!();
        }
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
/// The distributed methods of `Clock`, which are called through its references.
pub struct ClockMethods<'__object>(
    ::distributed_actor::__macro::Target<(dyn Clock + '__object)>,
);
#[doc(hidden)]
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
pub trait __ClockObject: ::core::marker::Send {
    #[cfg(unix)]
    fn __wake<'__call>(
        &'__call mut self,
        __context: &'__call ::distributed_actor::__macro::ProtocolContext,
        __argument0: ActorRef<dyn Clock>,
    ) -> ::distributed_actor::__macro::BoxFuture<'__call, Result<(), Late>>;
    fn __ring<'__call>(
        &'__call mut self,
        __context: &'__call ::distributed_actor::__macro::ProtocolContext,
    ) -> ::distributed_actor::__macro::BoxFuture<'__call, ()>;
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
const _: () = {
    const __IS_PROTOCOL_0: ::core::primitive::bool = {
        use ::distributed_actor::__macro::NotProtocol as _;
        <::distributed_actor::__macro::MaybeProtocol<dyn Sync>>::IS_PROTOCOL
    };
    #[automatically_derived]
    impl<'__object> ::distributed_actor::__macro::Callable for (dyn Clock + '__object) {
        type System = ::distributed_actor::__macro::DefaultSystem;
        type Methods = ClockMethods<'__object>;
        type Message = ::distributed_actor::__macro::Never;
        type Context = ::distributed_actor::__macro::ProtocolContext;
        const CALLED: &'static [&'static ::distributed_actor::__macro::MethodInfo] = &[
            #[cfg(unix)]
            &__wake_info,
            &__ring_info,
        ];
    }
    #[automatically_derived]
    impl<'__object> ::distributed_actor::__macro::Proxy<(dyn Clock + '__object)>
    for ClockMethods<'__object> {
        fn new(
            target: ::distributed_actor::__macro::Target<(dyn Clock + '__object)>,
        ) -> Self {
            Self(target)
        }
        fn target(
            &self,
        ) -> &::distributed_actor::__macro::Target<(dyn Clock + '__object)> {
            &self.0
        }
    }
    #[doc(hidden)]
    #[automatically_derived]
    impl<'__object, __Next: ?::core::marker::Sized> ::core::ops::Deref
    for ClockMethods<'__object>
    where
        for<'__any> ::distributed_actor::__macro::Supertrait<
            dyn Sync,
            __IS_PROTOCOL_0,
            (),
        >: ::distributed_actor::__macro::Chain<
            (dyn Clock + '__object),
            Methods = __Next,
        >,
    {
        type Target = __Next;
        #[inline]
        fn deref(&self) -> &__Next {
            <::distributed_actor::__macro::Supertrait<
                dyn Sync,
                __IS_PROTOCOL_0,
                (),
            > as ::distributed_actor::__macro::Chain<
                (dyn Clock + '__object),
            >>::methods(&self.0)
        }
    }
    impl<'__object> ClockMethods<'__object> {
        #[cfg(unix)]
        pub fn wake(
            &self,
            who: ActorRef<dyn Clock>,
        ) -> ::distributed_actor::__macro::Call<'_, __wake, (dyn Clock + '__object)> {
            self.0.call::<__wake>((who,))
        }
        pub fn ring(
            &self,
        ) -> ::distributed_actor::__macro::Call<'_, __ring, (dyn Clock + '__object)> {
            self.0.call::<__ring>(())
        }
    }
    pub trait __View<
        __Called: ?::core::marker::Sized + ::distributed_actor::__macro::Callable
            + 'static,
        __Rest,
    >: ::distributed_actor::__macro::Viewed<__Called> {}
    #[automatically_derived]
    impl<
        __Called: ?::core::marker::Sized + ::distributed_actor::__macro::Callable
            + 'static,
        __Rest,
    > __View<__Called, __Rest> for ::distributed_actor::__macro::Target<__Called> {}
    #[automatically_derived]
    impl<
        __Called: ?::core::marker::Sized + ::distributed_actor::__macro::Callable
            + 'static,
        __Rest,
    > ::distributed_actor::__macro::View<__Called, __Rest> for dyn Clock {
        type Methods = dyn __View<__Called, __Rest>;
        #[inline]
        fn methods(
            __target: &::distributed_actor::__macro::Target<__Called>,
        ) -> &Self::Methods {
            __target
        }
    }
    #[doc(hidden)]
    #[automatically_derived]
    impl<
        __Called: ?::core::marker::Sized + ::distributed_actor::__macro::Callable
            + 'static,
        __Rest,
        __Next: ?::core::marker::Sized,
    > ::core::ops::Deref for dyn __View<__Called, __Rest>
    where
        for<'__any> ::distributed_actor::__macro::Supertrait<
            dyn Sync,
            __IS_PROTOCOL_0,
            __Rest,
        >: ::distributed_actor::__macro::Chain<__Called, Methods = __Next>,
    {
        type Target = __Next;
        #[inline]
        fn deref(&self) -> &__Next {
            <::distributed_actor::__macro::Supertrait<
                dyn Sync,
                __IS_PROTOCOL_0,
                __Rest,
            > as ::distributed_actor::__macro::Chain<
                __Called,
            >>::methods(::distributed_actor::__macro::Viewed::__target(self))
        }
    }
    impl<
        __Called: ?::core::marker::Sized + ::distributed_actor::__macro::Callable
            + 'static,
        __Rest,
    > dyn __View<__Called, __Rest>
    where
        <__Called as ::distributed_actor::__macro::Callable>::Context: ::distributed_actor::__macro::ContextKind,
    {
        #[cfg(unix)]
        pub fn wake(
            &self,
            who: ActorRef<dyn Clock>,
        ) -> ::distributed_actor::__macro::Call<
            '_,
            __wake<::distributed_actor::__macro::KindOf<__Called>>,
            __Called,
        >
        where
            __wake<
                ::distributed_actor::__macro::KindOf<__Called>,
            >: ::distributed_actor::__macro::Method<
                __Called,
                Args = (ActorRef<dyn Clock>,),
            >,
        {
            ::distributed_actor::__macro::Viewed::__target(self)
                .call::<__wake<::distributed_actor::__macro::KindOf<__Called>>>((who,))
        }
        pub fn ring(
            &self,
        ) -> ::distributed_actor::__macro::Call<
            '_,
            __ring<::distributed_actor::__macro::KindOf<__Called>>,
            __Called,
        >
        where
            __ring<
                ::distributed_actor::__macro::KindOf<__Called>,
            >: ::distributed_actor::__macro::Method<__Called, Args = ()>,
        {
            ::distributed_actor::__macro::Viewed::__target(self)
                .call::<__ring<::distributed_actor::__macro::KindOf<__Called>>>(())
        }
    }
    #[doc(hidden)]
    #[cfg(unix)]
    pub enum __wake<__Kind = ::distributed_actor::__macro::OnObject> {
        __Impossible(__Kind),
    }
    #[cfg(unix)]
    static __wake_info: ::distributed_actor::__macro::MethodInfo = ::distributed_actor::__macro::MethodInfo::new(::distributed_actor::__macro::MethodParts {
            name: ::core::concat!(
                ::core::concat!(::core::module_path!(), "::Clock"), "::wake"
            ),
            module: ::core::module_path!(),
            actor: "Clock",
            method: "wake",
            parameters: &[
                ::distributed_actor::__macro::Parameter {
                    name: "who",
                    ty: "ActorRef<dyn Clock>",
                },
            ],
            result: "Result<(), Late>",
            error: ::core::option::Option::Some("Late"),
            docs: "",
            signature: "(ActorRef<dyn Clock>) -> Result<(), Late>",
            is_async: true,
            uses_context: true,
            completes: false,
            is_urgent: false,
            constructs: false,
            is_exclusive: true,
            of_protocol: true,
            position: 0usize,
        })
        .with_error_rules(
            ::distributed_actor::__macro::error_rules!(
                Result < (), Late >, ::distributed_actor::__macro::RequirementIn <
                ::distributed_actor::__macro::DefaultSystem >
            ),
        );
    #[cfg(unix)]
    ::distributed_actor::__macro::inventory::submit! {
        ::distributed_actor::__macro::Registered(& __wake_info)
    }
    #[cfg(unix)]
    const __wake_is_result: ::core::primitive::bool = {
        const __IS_RESULT: ::core::primitive::bool = {
            use ::distributed_actor::__macro::NotResult as _;
            <::distributed_actor::__macro::Probe<Result<(), Late>>>::IS_RESULT
        };
        fn wake<__T: ::core::marker::Send + 'static>()
        where
            ::distributed_actor::__macro::RequirementIn<
                ::distributed_actor::__macro::DefaultSystem,
            >: ::distributed_actor::__macro::Codec<__T>,
        {}
        let _ = wake::<ActorRef<dyn Clock>>;
        let _ = wake::<
            <::distributed_actor::__macro::ReplyOf<
                Result<(), Late>,
                __IS_RESULT,
                __wake_error_form,
            > as ::distributed_actor::__macro::Carried>::Value,
        >;
        let _ = wake::<
            <::distributed_actor::__macro::ReplyOf<
                Result<(), Late>,
                __IS_RESULT,
                __wake_error_form,
            > as ::distributed_actor::__macro::Carried>::Error,
        >;
        __IS_RESULT
    };
    #[cfg(unix)]
    type __Checked_wake<__Type> = ::distributed_actor::__macro::Checked<
        __Type,
        { __wake_is_result },
    >;
    #[cfg(unix)]
    const __wake_error_form: ::core::primitive::u8 = ::distributed_actor::__macro::error_form!(
        ::distributed_actor::__macro::RequirementIn <
        ::distributed_actor::__macro::DefaultSystem >, Result < (), Late >, true
    );
    #[doc(hidden)]
    pub enum __ring<__Kind = ::distributed_actor::__macro::OnObject> {
        __Impossible(__Kind),
    }
    static __ring_info: ::distributed_actor::__macro::MethodInfo = ::distributed_actor::__macro::MethodInfo::new(::distributed_actor::__macro::MethodParts {
        name: ::core::concat!(
            ::core::concat!(::core::module_path!(), "::Clock"), "::ring"
        ),
        module: ::core::module_path!(),
        actor: "Clock",
        method: "ring",
        parameters: &[],
        result: "()",
        error: ::core::option::Option::None,
        docs: "",
        signature: "() -> ()",
        is_async: true,
        uses_context: false,
        completes: false,
        is_urgent: false,
        constructs: false,
        is_exclusive: false,
        of_protocol: true,
        position: 0usize + ::core::cfg!(unix) as ::core::primitive::usize,
    });
    ::distributed_actor::__macro::inventory::submit! {
        ::distributed_actor::__macro::Registered(& __ring_info)
    }
    const __ring_is_result: ::core::primitive::bool = {
        const __IS_RESULT: ::core::primitive::bool = false;
        fn ring<__T: ::core::marker::Send + 'static>()
        where
            ::distributed_actor::__macro::RequirementIn<
                ::distributed_actor::__macro::DefaultSystem,
            >: ::distributed_actor::__macro::Codec<__T>,
        {}
        let _ = ring::<
            <::distributed_actor::__macro::ReplyOf<
                (),
                __IS_RESULT,
                __ring_error_form,
            > as ::distributed_actor::__macro::Carried>::Value,
        >;
        let _ = ring::<
            <::distributed_actor::__macro::ReplyOf<
                (),
                __IS_RESULT,
                __ring_error_form,
            > as ::distributed_actor::__macro::Carried>::Error,
        >;
        __IS_RESULT
    };
    type __Checked_ring<__Type> = ::distributed_actor::__macro::Checked<
        __Type,
        { __ring_is_result },
    >;
    const __ring_error_form: ::core::primitive::u8 = 0;
    #[automatically_derived]
    #[cfg(unix)]
    impl<
        __Object: ?::core::marker::Sized + __ClockObject
            + ::distributed_actor::__macro::Callable<
                System = ::distributed_actor::__macro::DefaultSystem,
                Context = ::distributed_actor::__macro::ProtocolContext,
            >,
    > ::distributed_actor::__macro::Method<__Object> for __wake {
        type Args = __Checked_wake<(ActorRef<dyn Clock>,)>;
        type Reply = ::distributed_actor::__macro::ReplyOf<
            Result<(), Late>,
            { __wake_is_result },
            { __wake_error_form },
        >;
        const INFO: &'static ::distributed_actor::__macro::MethodInfo = &__wake_info;
        fn invoke<'__call>(
            __actor: &'__call mut __Object,
            __context: &'__call ::distributed_actor::__macro::ProtocolContext,
            __arguments: Self::Args,
        ) -> impl ::core::future::Future<
            Output = ::distributed_actor::__macro::Returned<Self, __Object>,
        > + ::core::marker::Send + '__call {
            let (__argument0,) = __arguments;
            async move {
                <Self::Reply as ::distributed_actor::__macro::Reply<
                    ::distributed_actor::__macro::RequirementOf<__Object>,
                >>::split(
                    <::distributed_actor::__macro::As<
                        Result<(), Late>,
                        { __wake_is_result },
                    > as ::distributed_actor::__macro::InForm<
                        { __wake_error_form },
                    >>::returned(
                        <__Object as __ClockObject>::__wake(
                                __actor,
                                __context,
                                __argument0,
                            )
                            .await,
                    ),
                )
            }
        }
    }
    #[automatically_derived]
    impl<
        __Object: ?::core::marker::Sized + __ClockObject
            + ::distributed_actor::__macro::Callable<
                System = ::distributed_actor::__macro::DefaultSystem,
                Context = ::distributed_actor::__macro::ProtocolContext,
            >,
    > ::distributed_actor::__macro::Method<__Object> for __ring {
        type Args = __Checked_ring<()>;
        type Reply = ::distributed_actor::__macro::ReplyOf<
            (),
            { __ring_is_result },
            { __ring_error_form },
        >;
        const INFO: &'static ::distributed_actor::__macro::MethodInfo = &__ring_info;
        fn invoke<'__call>(
            __actor: &'__call mut __Object,
            __context: &'__call ::distributed_actor::__macro::ProtocolContext,
            __arguments: Self::Args,
        ) -> impl ::core::future::Future<
            Output = ::distributed_actor::__macro::Returned<Self, __Object>,
        > + ::core::marker::Send + '__call {
            let () = __arguments;
            async move {
                <Self::Reply as ::distributed_actor::__macro::Reply<
                    ::distributed_actor::__macro::RequirementOf<__Object>,
                >>::split(<__Object as __ClockObject>::__ring(__actor, __context).await)
            }
        }
    }
    #[automatically_derived]
    #[cfg(unix)]
    impl<
        __Actor: Clock
            + ::distributed_actor::__macro::DistributedActor<
                System = ::distributed_actor::__macro::DefaultSystem,
            > + ::distributed_actor::__macro::Implements<dyn Clock>,
    > ::distributed_actor::__macro::Method<__Actor>
    for __wake<::distributed_actor::__macro::OnActor> {
        type Args = __Checked_wake<(ActorRef<dyn Clock>,)>;
        type Reply = ::distributed_actor::__macro::ReplyOf<
            Result<(), Late>,
            { __wake_is_result },
            { __wake_error_form },
        >;
        const INFO: &'static ::distributed_actor::__macro::MethodInfo = &__wake_info;
        fn invoke<'__call>(
            __actor: &'__call mut __Actor,
            __context: &'__call ::distributed_actor::__macro::Context<__Actor>,
            __arguments: Self::Args,
        ) -> impl ::core::future::Future<
            Output = ::distributed_actor::__macro::Returned<Self, __Actor>,
        > + ::core::marker::Send + '__call {
            let (__argument0,) = __arguments;
            async move {
                <Self::Reply as ::distributed_actor::__macro::Reply<
                    ::distributed_actor::__macro::RequirementOf<__Actor>,
                >>::split(
                    <::distributed_actor::__macro::As<
                        Result<(), Late>,
                        { __wake_is_result },
                    > as ::distributed_actor::__macro::InForm<
                        { __wake_error_form },
                    >>::returned(
                        <__Actor as Clock>::wake(
                                __actor,
                                <Context<
                                    __Actor,
                                > as ::distributed_actor::__macro::ContextParameter<
                                    __Actor,
                                >>::of(__context),
                                __argument0,
                            )
                            .await,
                    ),
                )
            }
        }
    }
    #[automatically_derived]
    impl<
        __Actor: Clock
            + ::distributed_actor::__macro::DistributedActor<
                System = ::distributed_actor::__macro::DefaultSystem,
            > + ::distributed_actor::__macro::Implements<dyn Clock>,
    > ::distributed_actor::__macro::Method<__Actor>
    for __ring<::distributed_actor::__macro::OnActor> {
        type Args = __Checked_ring<()>;
        type Reply = ::distributed_actor::__macro::ReplyOf<
            (),
            { __ring_is_result },
            { __ring_error_form },
        >;
        const INFO: &'static ::distributed_actor::__macro::MethodInfo = &__ring_info;
        const INTERLEAVES: ::core::primitive::bool = ::distributed_actor::__macro::interleaves::<
            __Actor,
            dyn Clock,
        >();
        fn lend() -> ::core::option::Option<
            ::distributed_actor::__macro::LendOf<__Actor>,
        > {
            ::distributed_actor::__macro::lend_for::<__Actor, dyn Clock>()
        }
        fn invoke<'__call>(
            __actor: &'__call mut __Actor,
            __context: &'__call ::distributed_actor::__macro::Context<__Actor>,
            __arguments: Self::Args,
        ) -> impl ::core::future::Future<
            Output = ::distributed_actor::__macro::Returned<Self, __Actor>,
        > + ::core::marker::Send + '__call {
            let () = __arguments;
            async move {
                <Self::Reply as ::distributed_actor::__macro::Reply<
                    ::distributed_actor::__macro::RequirementOf<__Actor>,
                >>::split(<__Actor as Clock>::ring(__actor).await)
            }
        }
        fn invoke_shared<'__call>(
            __actor: &'__call __Actor,
            __context: &'__call ::distributed_actor::__macro::Context<__Actor>,
            __arguments: Self::Args,
        ) -> impl ::core::future::Future<
            Output = ::distributed_actor::__macro::Returned<Self, __Actor>,
        > + ::core::marker::Send + '__call {
            let () = __arguments;
            let __shared = ::distributed_actor::__macro::share::<
                __Actor,
                dyn Clock,
            >(__actor);
            async move {
                let __method = {
                    let __actor = ::core::borrow::Borrow::<__Actor>::borrow(__shared);
                    <__Actor as Clock>::ring(__actor)
                };
                <Self::Reply as ::distributed_actor::__macro::Reply<
                    ::distributed_actor::__macro::RequirementOf<__Actor>,
                >>::split(__method.await)
            }
        }
    }
    const __hashes: &[::core::primitive::u64] = &[
        #[cfg(unix)]
        __wake_info.hash(),
        __ring_info.hash(),
    ];
    const _: () = ::distributed_actor::__macro::assert_new_name(
        __hashes,
        __ring_info.position(),
    );
    #[automatically_derived]
    impl ::distributed_actor::__macro::MethodList for dyn Clock {
        const FORWARDS: &'static [::distributed_actor::__macro::Forward<Self>] = &[
            #[cfg(unix)]
            ::distributed_actor::__macro::Forward::<Self>::of::<__wake>(),
            ::distributed_actor::__macro::Forward::<Self>::of::<__ring>(),
        ];
    }
    #[automatically_derived]
    impl<__Rest> ::distributed_actor::__macro::Inherits<__Rest> for dyn Clock
    where
        ::distributed_actor::__macro::Supertrait<
            dyn Sync,
            __IS_PROTOCOL_0,
            __Rest,
        >: ::distributed_actor::__macro::Inherits,
    {
        fn add_methods(__methods: &mut ::distributed_actor::__macro::TypedMethods) {
            <::distributed_actor::__macro::Supertrait<
                dyn Sync,
                __IS_PROTOCOL_0,
                __Rest,
            > as ::distributed_actor::__macro::Inherits>::add_methods(__methods);
        }
    }
    #[automatically_derived]
    impl<
        __Actor: Clock
            + ::distributed_actor::__macro::DistributedActor<
                System = ::distributed_actor::__macro::DefaultSystem,
            >,
    > __ClockObject for __Actor {
        #[cfg(unix)]
        fn __wake<'__call>(
            &'__call mut self,
            __context: &'__call ::distributed_actor::__macro::ProtocolContext,
            __argument0: ActorRef<dyn Clock>,
        ) -> ::distributed_actor::__macro::BoxFuture<'__call, Result<(), Late>> {
            let __actor = self;
            let __context = ::distributed_actor::__macro::own_context::<
                __Actor,
            >(__context);
            ::std::boxed::Box::pin(
                <__Actor as Clock>::wake(
                    __actor,
                    <Context<
                        __Actor,
                    > as ::distributed_actor::__macro::ContextParameter<
                        __Actor,
                    >>::of(__context),
                    __argument0,
                ),
            )
        }
        fn __ring<'__call>(
            &'__call mut self,
            __context: &'__call ::distributed_actor::__macro::ProtocolContext,
        ) -> ::distributed_actor::__macro::BoxFuture<'__call, ()> {
            let __actor = self;
            ::std::boxed::Box::pin(<__Actor as Clock>::ring(__actor))
        }
    }
    #[automatically_derived]
    impl<
        __Object: ?::core::marker::Sized + __ClockObject
            + ::distributed_actor::__macro::Callable<
                System = ::distributed_actor::__macro::DefaultSystem,
                Context = ::distributed_actor::__macro::ProtocolContext,
            >,
    > ::distributed_actor::__macro::SupertraitOf<__Object> for dyn Clock {}
    #[cfg(unix)]
    #[automatically_derived]
    impl ::distributed_actor::__macro::Declares<6811635020561421613u64> for dyn Clock {
        type IsAsync = ::distributed_actor::__macro::Flag<true>;
    }
    #[automatically_derived]
    impl ::distributed_actor::__macro::Declares<12852231136807574283u64> for dyn Clock {
        type IsAsync = ::distributed_actor::__macro::Flag<true>;
    }
    #[automatically_derived]
    impl ::distributed_actor::__macro::IsProtocol for dyn Clock {}
    #[automatically_derived]
    impl<
        __Actor: Clock
            + ::distributed_actor::__macro::DistributedActor<
                System = ::distributed_actor::__macro::DefaultSystem,
            > + ::distributed_actor::__macro::Implements<dyn Clock>,
    > ::distributed_actor::__macro::Protocol<__Actor> for dyn Clock
    where
        ::distributed_actor::__macro::Supertrait<
            dyn Sync,
            __IS_PROTOCOL_0,
            (),
        >: ::distributed_actor::__macro::Reachable<__Actor>,
    {
        const METHODS: &'static [::distributed_actor::__macro::Entry<__Actor>] = &[
            #[cfg(unix)]
            ::distributed_actor::__macro::Entry::<
                __Actor,
            >::of::<__wake<::distributed_actor::__macro::OnActor>>(),
            ::distributed_actor::__macro::Entry::<
                __Actor,
            >::of::<__ring<::distributed_actor::__macro::OnActor>>(),
        ];
        fn of(__actor: &mut __Actor) -> &mut Self {
            __actor
        }
    }
};
#[allow(clippy::unused_async_trait_impl)]
impl api::Clock for Sundial {
    fn wake(
        &mut self,
        __argument0: &Context<Self>,
        __argument1: ActorRef<dyn Clock>,
    ) -> ::distributed_actor::__macro::Answer<
        dyn api::Clock,
        6811635020561421613u64,
        {
            #[allow(unused_imports)]
            use ::distributed_actor::__macro::NotFuture as _;
            <::distributed_actor::__macro::MaybeFuture<Result<(), Late>>>::IS_FUTURE
        },
        Result<(), Late>,
    > {
        ::distributed_actor::__macro::answer(
            (__argument0, __argument1),
            move |(ctx, who)| -> Result<(), Late> { Err(Late) },
        )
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
const _: () = {
    const _: [(); ::distributed_actor::__macro::assert_state::<Sundial>()] = [];
    static __IMPLEMENTATION: ::distributed_actor::__macro::AnyImplementation<
        <Sundial as ::distributed_actor::__macro::Callable>::System,
    > = ::distributed_actor::__macro::Implementation::<Sundial>::of::<dyn api::Clock>();
    ::distributed_actor::__macro::inventory::submit! {
        ::distributed_actor::__macro::RegisteredImplementation::of:: < Sundial > (&
        __IMPLEMENTATION)
    }
    const __HAS_OWN_IMPL: ::core::primitive::bool = {
        use ::distributed_actor::__macro::NotMarked as _;
        <::distributed_actor::__macro::Marked<
            Sundial,
            ::distributed_actor::__macro::OwnImpl,
        >>::IS_SET
    };
    const __EARLIER: ::core::primitive::usize = 0;
    const __IS_PART: ::core::primitive::bool = !__HAS_OWN_IMPL
        || ({
            use ::distributed_actor::__macro::NoOwnImpl as _;
            <Sundial>::__OWN_IMPL
        })
            .is_of("Sundial");
    const __INDEX: ::core::primitive::usize = __EARLIER;
    enum __Nobody {}
    trait __Choice: ::core::ops::FnOnce(
            ::distributed_actor::__macro::Flag<true>,
        ) -> Sundial + ::core::ops::FnOnce(
            ::distributed_actor::__macro::Flag<false>,
        ) -> __Nobody {}
    #[automatically_derived]
    impl ::distributed_actor::__macro::NumberedPart<0usize>
    for ::distributed_actor::__macro::Select<
        dyn __Choice,
        ::distributed_actor::__macro::Flag<{ __IS_PART }>,
    > {}
    #[automatically_derived]
    impl<__Viewed: ?::core::marker::Sized> ::distributed_actor::__macro::Part<__INDEX>
    for ::distributed_actor::__macro::Select<
        dyn __Choice,
        ::distributed_actor::__macro::Flag<{ __IS_PART }>,
    >
    where
        ::core::marker::PhantomData<
            dyn api::Clock,
        >: ::distributed_actor::__macro::Names<Type = __Viewed>,
    {
        type View = __Viewed;
        type Next = ::distributed_actor::__macro::Slot<{ __INDEX + 1 }>;
        const IS_REENTRANT: ::core::primitive::bool = false
            || {
                use ::distributed_actor::__macro::NoParts as _;
                <::distributed_actor::__macro::Parts<
                    Sundial,
                    { __INDEX + 1 },
                >>::IS_REENTRANT
            };
        const IS_EXCLUSIVE: ::core::primitive::bool = true
            || {
                use ::distributed_actor::__macro::NoParts as _;
                <::distributed_actor::__macro::Parts<
                    Sundial,
                    { __INDEX + 1 },
                >>::IS_EXCLUSIVE
            };
    }
    #[automatically_derived]
    impl ::distributed_actor::__macro::BareActor
    for ::distributed_actor::__macro::Select<
        dyn __Choice,
        ::distributed_actor::__macro::Flag<{ !__HAS_OWN_IMPL && __EARLIER == 0 }>,
    > {
        type System = ::distributed_actor::__macro::DefaultSystem;
        type IsExclusive = ::distributed_actor::__macro::Flag<
            {
                use ::distributed_actor::__macro::NoParts as _;
                <::distributed_actor::__macro::Parts<Sundial, 0>>::IS_EXCLUSIVE
            },
        >;
        const HAS_REENTRANT_PROTOCOL: ::core::primitive::bool = {
            use ::distributed_actor::__macro::NoParts as _;
            <::distributed_actor::__macro::Parts<Sundial, 0>>::IS_REENTRANT
        };
        const STORED: ::core::option::Option<::distributed_actor::__macro::StoredType> = {
            use ::distributed_actor::__macro::NotStored as _;
            <::distributed_actor::__macro::MaybeStored<Sundial>>::STORED
        };
    }
    #[automatically_derived]
    impl ::distributed_actor::__macro::Implements<dyn api::Clock> for Sundial {}
};
#[allow(clippy::unused_async_trait_impl)]
impl Light for Sundial {}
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
    const _: [(); ::distributed_actor::__macro::assert_state::<Sundial>()] = [];
    static __IMPLEMENTATION: ::distributed_actor::__macro::AnyImplementation<
        <Sundial as ::distributed_actor::__macro::Callable>::System,
    > = ::distributed_actor::__macro::Implementation::<Sundial>::of::<dyn Light>();
    ::distributed_actor::__macro::inventory::submit! {
        ::distributed_actor::__macro::RegisteredImplementation::of:: < Sundial > (&
        __IMPLEMENTATION)
    }
    const __HAS_OWN_IMPL: ::core::primitive::bool = {
        use ::distributed_actor::__macro::NotMarked as _;
        <::distributed_actor::__macro::Marked<
            Sundial,
            ::distributed_actor::__macro::OwnImpl,
        >>::IS_SET
    };
    const __EARLIER: ::core::primitive::usize = {
        use ::distributed_actor::__macro::NotMarked as _;
        0
            + <::distributed_actor::__macro::Numbered<Sundial, 0usize>>::IS_PART
                as ::core::primitive::usize
    };
    const __IS_PART: ::core::primitive::bool = !__HAS_OWN_IMPL
        || ({
            use ::distributed_actor::__macro::NoOwnImpl as _;
            <Sundial>::__OWN_IMPL
        })
            .is_of("Sundial");
    const __INDEX: ::core::primitive::usize = __EARLIER;
    enum __Nobody {}
    trait __Choice: ::core::ops::FnOnce(
            ::distributed_actor::__macro::Flag<true>,
        ) -> Sundial + ::core::ops::FnOnce(
            ::distributed_actor::__macro::Flag<false>,
        ) -> __Nobody {}
    #[automatically_derived]
    impl ::distributed_actor::__macro::NumberedPart<1usize>
    for ::distributed_actor::__macro::Select<
        dyn __Choice,
        ::distributed_actor::__macro::Flag<{ __IS_PART }>,
    > {}
    #[automatically_derived]
    impl<__Viewed: ?::core::marker::Sized> ::distributed_actor::__macro::Part<__INDEX>
    for ::distributed_actor::__macro::Select<
        dyn __Choice,
        ::distributed_actor::__macro::Flag<{ __IS_PART }>,
    >
    where
        ::core::marker::PhantomData<
            dyn Light,
        >: ::distributed_actor::__macro::Names<Type = __Viewed>,
    {
        type View = __Viewed;
        type Next = ::distributed_actor::__macro::Slot<{ __INDEX + 1 }>;
        const IS_REENTRANT: ::core::primitive::bool = false
            || {
                use ::distributed_actor::__macro::NoParts as _;
                <::distributed_actor::__macro::Parts<
                    Sundial,
                    { __INDEX + 1 },
                >>::IS_REENTRANT
            };
        const IS_EXCLUSIVE: ::core::primitive::bool = false
            || {
                use ::distributed_actor::__macro::NoParts as _;
                <::distributed_actor::__macro::Parts<
                    Sundial,
                    { __INDEX + 1 },
                >>::IS_EXCLUSIVE
            };
    }
    #[automatically_derived]
    impl ::distributed_actor::__macro::BareActor
    for ::distributed_actor::__macro::Select<
        dyn __Choice,
        ::distributed_actor::__macro::Flag<{ !__HAS_OWN_IMPL && __EARLIER == 0 }>,
    > {
        type System = ::distributed_actor::__macro::DefaultSystem;
        type IsExclusive = ::distributed_actor::__macro::Flag<
            {
                use ::distributed_actor::__macro::NoParts as _;
                <::distributed_actor::__macro::Parts<Sundial, 0>>::IS_EXCLUSIVE
            },
        >;
        const HAS_REENTRANT_PROTOCOL: ::core::primitive::bool = {
            use ::distributed_actor::__macro::NoParts as _;
            <::distributed_actor::__macro::Parts<Sundial, 0>>::IS_REENTRANT
        };
        const STORED: ::core::option::Option<::distributed_actor::__macro::StoredType> = {
            use ::distributed_actor::__macro::NotStored as _;
            <::distributed_actor::__macro::MaybeStored<Sundial>>::STORED
        };
    }
    #[automatically_derived]
    impl ::distributed_actor::__macro::Implements<dyn Light> for Sundial {}
};
