//! The commands that a running supervisor handles.

use actor_core::{Exit, ExitReason, SpawnSystem};

use crate::{
    child::Child,
    child_entry::ChildEntry,
    engine::Engine,
    error::ChildError,
    factory::{Arguments, NewChild},
    lifecycle::Urgency,
    policy::EndedBy,
    report::{ChildCount, ChildState},
    shared::{Command, Listed},
};

impl<S: SpawnSystem> Engine<S> {
    pub(crate) async fn handle(&mut self, command: Command<S>) {
        match command {
            // Only wakes the supervisor. The request to stop is in its `Lifecycle`.
            Command::End => {}
            Command::List(to) => drop(to.send(self.list())),
            Command::Count(to) => drop(to.send(self.count())),
            Command::StartNew(arguments, to) => drop(to.send(self.start_all(arguments).await)),
            Command::Add(child, to) => drop(to.send(self.add(child).await)),
            Command::Start(name, to) => drop(to.send(self.start_named(&name).await)),
            Command::Stop(name, to) => drop(to.send(self.stop_named(&name).await)),
            Command::Restart(name, to) => {
                let stopped = self.stop_for_restart(&name).await;
                let restarted = match stopped {
                    Ok(()) => self.start_named(&name).await,
                    Err(error) => Err(error),
                };
                let _ = to.send(restarted);
            }
            Command::Remove(name, to) => drop(to.send(self.remove_named(&name))),
        }
    }

    async fn start_all(&mut self, arguments: Vec<Arguments>) -> Vec<Result<NewChild, ChildError>> {
        let mut started = Vec::with_capacity(arguments.len());
        for arguments in arguments {
            started.push(self.start_new(arguments).await);
        }
        started
    }

    /// Makes a child with the supervisor's factory, and starts it. Its key is its name. A failed start removes it.
    async fn start_new(&mut self, arguments: Arguments) -> Result<NewChild, ChildError> {
        let factory = self.factory.as_ref().ok_or(ChildError::NoFactory)?;
        if self.shared.lifecycle.asked_to_stop().is_some() {
            return Err(ChildError::Ended);
        }
        if self.entries.len() >= factory.children_max {
            return Err(ChildError::TooMany { limit: factory.children_max as u64 });
        }
        let spec = factory.spec.clone();
        let mut driver = (factory.make)(&self.system, arguments)?;
        if let Some(options) = &factory.options {
            driver
                .set_options(options)
                .map_err(|reason| ChildError::not_started(&self.next_key.to_string(), reason))?;
        }
        if let Some(dispatcher) = &self.dispatcher {
            driver.bind(dispatcher);
        }
        let key = self.enter(None, spec, driver);
        if let Err(reason) = self.start_child(key).await {
            self.remove(key, &reason);
            return Err(ChildError::not_started(&key.to_string(), reason));
        }
        let name = key.to_string();
        match self.entries.get(&key) {
            Some(entry) => NewChild::of(name, &*entry.driver),
            None => Err(ChildError::Unknown { name }),
        }
    }

    async fn add(&mut self, child: Child<S>) -> Result<(), ChildError> {
        let name = child.name.clone();
        let key = self.insert(child)?;
        match self.start_child(key).await {
            Ok(()) => Ok(()),
            Err(reason) => {
                self.remove(key, &reason);
                Err(ChildError::not_started(&name, reason))
            }
        }
    }

    /// Starts a stopped child. A failed start ends its references, but unlike in `add`, the child is not removed.
    async fn start_named(&mut self, name: &str) -> Result<(), ChildError> {
        let key = self.named(name)?;
        if self.entries.get(&key).is_some_and(|entry| entry.state != ChildState::Stopped) {
            return Err(ChildError::Runs { name: name.into() });
        }
        self.start_child(key).await.map_err(|reason| {
            // No further attempt follows. Calls that have been waiting since a requested restart must not wait forever.
            if let Some(entry) = self.entries.get_mut(&key) {
                entry.driver.end(&reason);
                self.shared.actors().remove(&*entry.name(key));
            }
            ChildError::not_started(name, reason)
        })
    }

    /// Stops a child without a restart, and ends its references. A temporary child is also removed.
    async fn stop_named(&mut self, name: &str) -> Result<(), ChildError> {
        let key = self.named(name)?;
        self.stop_child(key, self.final_urgency()).await;
        if let Some(entry) = self.entries.get(&key) {
            let after = entry.spec.restart.after(&EndedBy::Request);
            self.retire(key, &ExitReason::new(Exit::Shutdown, "its supervisor has stopped it"), after);
        }
        Ok(())
    }

    /// Stops a child, but keeps its references and its mailbox.
    async fn stop_for_restart(&mut self, name: &str) -> Result<(), ChildError> {
        let key = self.named(name)?;
        self.stop_child(key, Urgency::AfterMethod).await;
        self.wait(key, ChildState::Stopped);
        Ok(())
    }

    fn remove_named(&mut self, name: &str) -> Result<(), ChildError> {
        let key = self.named(name)?;
        if self.entries.get(&key).is_some_and(|entry| entry.state != ChildState::Stopped) {
            return Err(ChildError::Runs { name: name.into() });
        }
        self.remove(key, &ExitReason::new(Exit::Shutdown, "it was removed"));
        Ok(())
    }

    fn list(&self) -> Listed {
        self.entries.iter().map(|(key, entry)| (entry.info(*key), entry.driver.below())).collect()
    }

    fn count(&self) -> ChildCount {
        let of = |is: &dyn Fn(&ChildEntry<S>) -> bool| self.entries.values().filter(|entry| is(entry)).count() as u64;
        ChildCount {
            specified: of(&|_| true),
            running: of(&|entry| entry.state == ChildState::Running),
            supervisors: of(&|entry| entry.driver.below().is_some()),
        }
    }
}
