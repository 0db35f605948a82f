//! A transport that was written for the released `Transport`. It has the required methods only, and is never updated.

use std::{collections::HashMap, io, sync::Mutex};

use async_trait::async_trait;
use distributed_actor::transport::{Address, Connection, Listener, Transport, TransportError, stream_connection};
use tokio::{io::DuplexStream, sync::mpsc};

#[derive(Default)]
struct Ducts(Mutex<HashMap<String, mpsc::UnboundedSender<DuplexStream>>>);

struct Inlet {
    address: Address,
    streams: mpsc::UnboundedReceiver<DuplexStream>,
}

#[async_trait]
impl Transport for Ducts {
    fn scheme(&self) -> &str {
        "duct"
    }

    async fn listen(&self, address: &Address) -> Result<Box<dyn Listener>, TransportError> {
        let mut inlets = self.0.lock().unwrap();
        if inlets.get(address.rest()).is_some_and(|inlet| !inlet.is_closed()) {
            return Err(io::Error::from(io::ErrorKind::AddrInUse).into());
        }
        let (inlet, streams) = mpsc::unbounded_channel();
        inlets.insert(address.rest().into(), inlet);
        Ok(Box::new(Inlet { address: address.clone(), streams }))
    }

    async fn connect(&self, address: &Address) -> Result<Box<dyn Connection>, TransportError> {
        let (near, far) = tokio::io::duplex(64 * 1024);
        match self.0.lock().unwrap().get(address.rest()).map(|inlet| inlet.send(far)) {
            Some(Ok(())) => Ok(connection(near, address)),
            _ => Err(io::Error::from(io::ErrorKind::ConnectionRefused).into()),
        }
    }

    fn is_exposed(&self, _: &Address) -> bool {
        false
    }
}

#[async_trait]
impl Listener for Inlet {
    fn address(&self) -> Address {
        self.address.clone()
    }

    async fn accept(&mut self) -> Result<Box<dyn Connection>, TransportError> {
        let stream = self.streams.recv().await.ok_or(TransportError::Other("the transport is gone".into()))?;
        Ok(connection(stream, &self.address))
    }
}

fn connection(stream: DuplexStream, address: &Address) -> Box<dyn Connection> {
    let (reader, writer) = tokio::io::split(stream);
    stream_connection(reader, writer, address.as_str(), true)
}

actor_testkit::conformance!(Ducts::default());
