impl<T: Send + 'static> Holder<T>
where
    ::distributed_actor::__macro::RequirementOf<Self>: HolderCodec<T>,
{
    async fn warm_up(&mut self, ctx: &Context<Self>) -> Result<(), WarmUpError> {
        panic!()
    }
    fn flush(&mut self, reason: &ExitReason) {
        panic!()
    }
    async fn peer_gone(&mut self, who: ActorId, ctx: &Context<Self>, how: Terminated) {
        panic!()
    }
    fn reminded(&mut self, name: &str) {
        panic!()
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
type __put_all_distributed_methods_of_Holder_into_one_impl = ();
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
#[automatically_derived]
impl<T: Send + 'static> Holder<T> {
    const __put_all_distributed_methods_of_Holder_into_one_impl: () = ();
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
/// The distributed methods of `Holder`, which are called through its references.
pub struct HolderMethods<T: Send + 'static>(
    ::distributed_actor::__macro::Target<Holder<T>>,
);
/// The codecs that a system must have to run `Holder`.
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
pub trait HolderCodec<T: Send + 'static> {}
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
#[automatically_derived]
impl<T: Send + 'static, __Requirement> HolderCodec<T> for __Requirement {}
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
    #[automatically_derived]
    impl<T: Send + 'static> ::distributed_actor::__macro::Callable for Holder<T> {
        type System = ::distributed_actor::__macro::DefaultSystem;
        type Methods = HolderMethods<T>;
        type Message = ::distributed_actor::__macro::Never;
        type Context = ::distributed_actor::__macro::Context<Holder<T>>;
        const CALLED: &'static [&'static ::distributed_actor::__macro::MethodInfo] = &[];
    }
    #[automatically_derived]
    impl<T: Send + 'static> ::distributed_actor::__macro::Proxy<Holder<T>>
    for HolderMethods<T> {
        fn new(target: ::distributed_actor::__macro::Target<Holder<T>>) -> Self {
            Self(target)
        }
        fn target(&self) -> &::distributed_actor::__macro::Target<Holder<T>> {
            &self.0
        }
    }
    #[doc(hidden)]
    #[automatically_derived]
    impl<T: Send + 'static, __Next: ?::core::marker::Sized> ::core::ops::Deref
    for HolderMethods<T>
    where
        for<'__any> ::distributed_actor::__macro::Slot<
            0usize,
        >: ::distributed_actor::__macro::Chain<Holder<T>, Methods = __Next>,
    {
        type Target = __Next;
        #[inline]
        fn deref(&self) -> &__Next {
            <::distributed_actor::__macro::Slot<
                0usize,
            > as ::distributed_actor::__macro::Chain<Holder<T>>>::methods(&self.0)
        }
    }
    impl<T: Send + 'static> HolderMethods<T>
    where
        ::distributed_actor::__macro::RequirementOf<Holder<T>>: HolderCodec<T>,
    {}
    #[doc(hidden)]
    impl<T: Send + 'static> HolderMethods<T>
    where
        for<'__any> ::distributed_actor::__macro::ActorRef<
            Holder<T>,
        >: ::distributed_actor::__macro::PutDistributedOnTheMethod<Holder<T>>,
    {
        #[inline]
        pub fn warm_up(&self) {}
        #[inline]
        pub fn flush(&self) {}
        #[inline]
        pub fn peer_gone(&self) {}
        #[inline]
        pub fn reminded(&self) {}
    }
    #[automatically_derived]
    impl<T: Send + 'static> ::distributed_actor::__macro::DistributedActor for Holder<T>
    where
        ::distributed_actor::__macro::RequirementOf<Holder<T>>: HolderCodec<T>,
    {
        const METHODS: &'static [::distributed_actor::__macro::Entry<Self>] = &[];
        const HAS_REENTRANT_PROTOCOL: ::core::primitive::bool = {
            use ::distributed_actor::__macro::NoParts as _;
            <::distributed_actor::__macro::Parts<Self, 0usize>>::IS_REENTRANT
        };
        const __NAME: ::core::option::Option<&'static ::core::primitive::str> = ::core::option::Option::Some(
            "Holder",
        );
        const __IS_GENERIC: ::core::primitive::bool = true;
        const __FIND_PROTOCOLS: ::core::option::Option<
            ::distributed_actor::__macro::FindProtocols,
        > = ::core::option::Option::Some(
            ::distributed_actor::__macro::find_protocols!(Self),
        );
        const HAS_ON_START: ::core::primitive::bool = true;
        fn __on_start<'__call>(
            &'__call mut self,
            __context: &'__call ::distributed_actor::__macro::Context<Self>,
        ) -> impl ::core::future::Future<
            Output = ::core::result::Result<(), ::distributed_actor::__macro::ExitReason>,
        > + ::core::marker::Send + '__call {
            async move {
                ::distributed_actor::__macro::StartOutcome::outcome(
                    <Holder<
                        T,
                    >>::warm_up(
                            self,
                            <Context<
                                Holder<T>,
                            > as ::distributed_actor::__macro::ContextParameter<
                                Holder<T>,
                            >>::of(__context),
                        )
                        .await,
                )
            }
        }
        const HAS_ON_STOP: ::core::primitive::bool = true;
        fn __on_stop<'__call>(
            &'__call mut self,
            __context: &'__call ::distributed_actor::__macro::Context<Self>,
            __reason: &'__call ::distributed_actor::__macro::ExitReason,
        ) -> impl ::core::future::Future<Output = ()> + ::core::marker::Send + '__call {
            async move { <Holder<T>>::flush(self, __reason) }
        }
        fn __on_terminated<'__call>(
            &'__call mut self,
            __context: &'__call ::distributed_actor::__macro::Context<Self>,
            __who: ::distributed_actor::__macro::IdOf<Self>,
            __how: ::distributed_actor::__macro::Terminated,
        ) -> impl ::core::future::Future<Output = ()> + ::core::marker::Send + '__call {
            async move {
                <Holder<
                    T,
                >>::peer_gone(
                        self,
                        __who,
                        <Context<
                            Holder<T>,
                        > as ::distributed_actor::__macro::ContextParameter<
                            Holder<T>,
                        >>::of(__context),
                        __how,
                    )
                    .await
            }
        }
        const HAS_ON_REMINDER: ::core::primitive::bool = true;
        fn __on_reminder<'__call>(
            &'__call mut self,
            __context: &'__call ::distributed_actor::__macro::Context<Self>,
            __name: &'__call ::core::primitive::str,
        ) -> impl ::core::future::Future<Output = ()> + ::core::marker::Send + '__call {
            async move { <Holder<T>>::reminded(self, __name) }
        }
    }
    #[automatically_derived]
    impl<
        T: Send + 'static,
    > ::distributed_actor::__macro::Mark<::distributed_actor::__macro::OwnImpl>
    for Holder<T> {}
    #[automatically_derived]
    impl<T: Send + 'static> ::distributed_actor::__macro::MethodList for Holder<T>
    where
        ::distributed_actor::__macro::RequirementOf<Holder<T>>: HolderCodec<T>,
    {
        const FORWARDS: &'static [::distributed_actor::__macro::Forward<Self>] = &[];
    }
    #[automatically_derived]
    impl<T: Send + 'static> ::distributed_actor::__macro::TerminationHandler
    for Holder<T>
    where
        ::distributed_actor::__macro::RequirementOf<Holder<T>>: HolderCodec<T>,
    {}
    #[automatically_derived]
    impl<T: Send + 'static> ::distributed_actor::__macro::ReminderHandler for Holder<T>
    where
        ::distributed_actor::__macro::RequirementOf<Holder<T>>: HolderCodec<T>,
    {}
};
