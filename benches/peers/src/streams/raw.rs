//! Blocks over a socket, in frames of 16 KiB with a length and a checksum, as distributed-actor sends them.

use std::{any::Any, time::Instant};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
};

use super::source::{LONG, Streams};
use crate::subject::Kept;

const FRAME: usize = 16 << 10;
const HEAD: usize = 8;

pub(super) struct Raw(String);

impl Streams for Raw {
    async fn serve() -> (String, Kept) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let serve = tokio::spawn(async move {
            loop {
                let (mut socket, _) = listener.accept().await.unwrap();
                socket.set_nodelay(true).unwrap();
                tokio::spawn(async move {
                    let block = vec![7; LONG];
                    let mut out = Vec::with_capacity(2 * LONG);
                    loop {
                        out.clear();
                        for frame in block.chunks(FRAME) {
                            out.extend_from_slice(&(frame.len() as u32).to_le_bytes());
                            out.extend_from_slice(&crc32fast::hash(frame).to_le_bytes());
                            out.extend_from_slice(frame);
                        }
                        if socket.write_all(&out).await.is_err() {
                            return;
                        }
                    }
                });
            }
        });
        (address, Box::new(serve))
    }

    async fn connect(address: String) -> Self {
        Self(address)
    }

    async fn read_numbers(&self, _: Instant) -> u64 {
        unreachable!("it only sends blocks")
    }

    async fn read_blocks(&self, until: Instant) -> u64 {
        let mut socket = TcpStream::connect(&self.0).await.unwrap();
        let mut buffer = vec![0; 4 * LONG];
        let mut filled = 0;
        let mut count = 0;
        while Instant::now() < until {
            // A new block of memory for each item, as a reader gets it elsewhere.
            let mut block = Vec::with_capacity(LONG);
            let mut taken = 0;
            while block.len() < LONG {
                while filled - taken < HEAD + FRAME {
                    buffer.copy_within(taken..filled, 0);
                    filled -= taken;
                    taken = 0;
                    filled += socket.read(&mut buffer[filled..]).await.unwrap();
                }
                let (head, frame) = buffer[taken..taken + HEAD + FRAME].split_at(HEAD);
                assert_eq!(head[..4], (FRAME as u32).to_le_bytes());
                assert_eq!(head[4..], crc32fast::hash(frame).to_le_bytes());
                block.extend_from_slice(frame);
                taken += HEAD + FRAME;
            }
            buffer.copy_within(taken..filled, 0);
            filled -= taken;
            assert_eq!(std::hint::black_box(block).len(), LONG);
            count += 1;
        }
        count
    }

    async fn call(&self) {
        unreachable!("it only sends blocks")
    }

    async fn open(&self) -> Box<dyn Any + Send> {
        unreachable!("it only sends blocks")
    }
}
