//! Sleeping barber: customers wait for a barber in a room with few chairs. Those who find it full come back when another
//! customer has left.

use std::collections::VecDeque;

use distributed_actor::{ActorRef, Context, Node, distributed_actor};

use super::{
    peers::{Actor, Framework, Response},
    shared::{Random, Tally},
};

const CUSTOMERS: u64 = 50_000;
const CHAIRS: usize = 1_000;
const HAIRCUT: u64 = 100;
pub(super) const RESULT: u64 = CUSTOMERS;

struct Street {
    room: ActorRef<Room>,
    turned_away: Vec<ActorRef<Customer>>,
    /// How many are in the room, or on their way to it or back.
    inside: u64,
    served: u64,
    tally: Tally,
}

#[distributed_actor]
impl Street {
    #[distributed]
    fn begin(&mut self, #[ctx] ctx: &Context<Self>) {
        for _ in 0..CUSTOMERS {
            self.send_in(ctx.system().spawn(Customer { street: ctx.actor_ref() }));
        }
    }

    fn send_in(&mut self, customer: ActorRef<Customer>) {
        self.inside += 1;
        self.room.enter(customer).send().unwrap();
    }

    /// Lets a customer wait until another one leaves. If none is inside, none will leave, so it goes back in at once.
    #[distributed]
    fn turn_away(&mut self, customer: ActorRef<Customer>) {
        self.inside -= 1;
        if self.inside == 0 {
            self.send_in(customer);
        } else {
            self.turned_away.push(customer);
        }
    }

    #[distributed]
    fn leave(&mut self) {
        self.inside -= 1;
        self.served += 1;
        if let Some(customer) = self.turned_away.pop() {
            self.send_in(customer);
        }
        if self.served == CUSTOMERS {
            self.tally.report(self.served);
        }
    }
}

struct Room {
    barber: ActorRef<Barber>,
    asleep: bool,
    waiting: VecDeque<ActorRef<Customer>>,
}

#[distributed_actor]
impl Room {
    #[distributed]
    fn enter(&mut self, #[ctx] ctx: &Context<Self>, customer: ActorRef<Customer>) {
        if self.asleep {
            self.asleep = false;
            self.barber.cut(customer, ctx.actor_ref()).send().unwrap();
        } else if self.waiting.len() == CHAIRS {
            customer.turn_away().send().unwrap();
        } else {
            self.waiting.push_back(customer);
        }
    }

    #[distributed]
    fn next(&mut self, #[ctx] ctx: &Context<Self>) {
        match self.waiting.pop_front() {
            Some(customer) => self.barber.cut(customer, ctx.actor_ref()).send().unwrap(),
            None => self.asleep = true,
        }
    }
}

struct Barber {
    random: Random,
}

#[distributed_actor]
impl Barber {
    #[distributed]
    fn cut(&mut self, customer: ActorRef<Customer>, room: ActorRef<Room>) {
        self.random.work(HAIRCUT);
        customer.leave().send().unwrap();
        room.next().send().unwrap();
    }
}

struct Customer {
    street: ActorRef<Street>,
}

#[distributed_actor]
impl Customer {
    #[distributed]
    fn turn_away(&mut self, #[ctx] ctx: &Context<Self>) {
        self.street.turn_away(ctx.actor_ref()).send().unwrap();
    }

    #[distributed]
    fn leave(&mut self) {
        self.street.leave().send().unwrap();
    }
}

pub(super) async fn ours(node: &Node) -> u64 {
    let tally = Tally::of(1);
    let barber = node.spawn(Barber { random: Random::new(0) });
    let room = node.spawn(Room { barber, asleep: true, waiting: VecDeque::new() });
    let street = Street { room, turned_away: Vec::new(), inside: 0, served: 0, tally: tally.clone() };
    let street = node.spawn(street);
    street.begin().send().unwrap();
    tally.sum().await
}

struct PeerStreet<F: Framework> {
    room: F::Ref<PeerRoom<F>>,
    turned_away: Vec<F::Ref<PeerCustomer<F>>>,
    inside: u64,
    served: u64,
    tally: Tally,
}

enum InStreet<F: Framework> {
    Begin,
    TurnAway(F::Ref<PeerCustomer<F>>),
    Leave,
}

impl<F: Framework> PeerStreet<F> {
    fn send_in(&mut self, customer: F::Ref<PeerCustomer<F>>) {
        self.inside += 1;
        F::tell(&self.room, InRoom::Enter(customer));
    }
}

impl<F: Framework> Actor<F> for PeerStreet<F> {
    type Message = InStreet<F>;
    type Reply = ();

    fn handle(&mut self, message: InStreet<F>, me: impl Fn() -> F::Ref<Self>) -> Response<()> {
        match message {
            InStreet::Begin => {
                for _ in 0..CUSTOMERS {
                    self.send_in(F::spawn(PeerCustomer::<F> { street: me() }));
                }
            }
            InStreet::TurnAway(customer) => {
                self.inside -= 1;
                if self.inside == 0 {
                    self.send_in(customer);
                } else {
                    self.turned_away.push(customer);
                }
            }
            InStreet::Leave => {
                self.inside -= 1;
                self.served += 1;
                if let Some(customer) = self.turned_away.pop() {
                    self.send_in(customer);
                }
                if self.served == CUSTOMERS {
                    self.tally.report(self.served);
                }
            }
        }
        Response::Now(())
    }
}

struct PeerRoom<F: Framework> {
    barber: F::Ref<Barber>,
    asleep: bool,
    waiting: VecDeque<F::Ref<PeerCustomer<F>>>,
}

enum InRoom<F: Framework> {
    Enter(F::Ref<PeerCustomer<F>>),
    Next,
}

impl<F: Framework> Actor<F> for PeerRoom<F> {
    type Message = InRoom<F>;
    type Reply = ();

    fn handle(&mut self, message: InRoom<F>, me: impl Fn() -> F::Ref<Self>) -> Response<()> {
        match message {
            InRoom::Enter(customer) if self.asleep => {
                self.asleep = false;
                F::tell(&self.barber, Cut(customer, me()));
            }
            InRoom::Enter(customer) if self.waiting.len() == CHAIRS => F::tell(&customer, ToCustomer::TurnAway),
            InRoom::Enter(customer) => self.waiting.push_back(customer),
            InRoom::Next => match self.waiting.pop_front() {
                Some(customer) => F::tell(&self.barber, Cut(customer, me())),
                None => self.asleep = true,
            },
        }
        Response::Now(())
    }
}

struct Cut<F: Framework>(F::Ref<PeerCustomer<F>>, F::Ref<PeerRoom<F>>);

impl<F: Framework> Actor<F> for Barber {
    type Message = Cut<F>;
    type Reply = ();

    fn handle(&mut self, Cut(customer, room): Cut<F>, _: impl Fn() -> F::Ref<Self>) -> Response<()> {
        self.random.work(HAIRCUT);
        F::tell(&customer, ToCustomer::Leave);
        F::tell(&room, InRoom::Next);
        Response::Now(())
    }
}

struct PeerCustomer<F: Framework> {
    street: F::Ref<PeerStreet<F>>,
}

enum ToCustomer {
    TurnAway,
    Leave,
}

impl<F: Framework> Actor<F> for PeerCustomer<F> {
    type Message = ToCustomer;
    type Reply = ();

    fn handle(&mut self, message: ToCustomer, me: impl Fn() -> F::Ref<Self>) -> Response<()> {
        match message {
            ToCustomer::TurnAway => F::tell(&self.street, InStreet::TurnAway(me())),
            ToCustomer::Leave => {
                F::tell(&self.street, InStreet::Leave);
                return Response::Last(());
            }
        }
        Response::Now(())
    }
}

pub(super) async fn peer<F: Framework>() -> u64 {
    let tally = Tally::of(1);
    let barber = F::spawn(Barber { random: Random::new(0) });
    let room = F::spawn(PeerRoom::<F> { barber, asleep: true, waiting: VecDeque::new() });
    let street = PeerStreet::<F> { room, turned_away: Vec::new(), inside: 0, served: 0, tally: tally.clone() };
    let street = F::spawn(street);
    F::tell(&street, InStreet::Begin);
    tally.sum().await
}
