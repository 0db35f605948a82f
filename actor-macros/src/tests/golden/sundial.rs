impl api::Clock for Sundial {
    async fn wake(
        &mut self,
        ctx: &Context<Self>,
        at: u64,
        who: ActorRef<dyn Clock>,
    ) -> Result<(), Late> {
        Err(Late)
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
    }
    #[automatically_derived]
    impl ::distributed_actor::__macro::BareActor
    for ::distributed_actor::__macro::Select<
        dyn __Choice,
        ::distributed_actor::__macro::Flag<{ !__HAS_OWN_IMPL && __EARLIER == 0 }>,
    > {
        type System = ::distributed_actor::__macro::DefaultSystem;
        const HAS_REENTRANT_PROTOCOL: ::core::primitive::bool = {
            use ::distributed_actor::__macro::NoParts as _;
            <::distributed_actor::__macro::Parts<Sundial, 0>>::IS_REENTRANT
        };
    }
    #[automatically_derived]
    impl ::distributed_actor::__macro::Implements<dyn api::Clock> for Sundial {}
};
