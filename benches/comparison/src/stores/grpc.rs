//! As much of gRPC and Protocol Buffers as the calls to etcd need.

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use h2::client::SendRequest;
use tokio::net::TcpStream;

/// A connection, on which all clones can call at the same time.
#[derive(Clone)]
pub(crate) struct Channel(SendRequest<Bytes>);

impl Channel {
    pub(crate) async fn open(socket: TcpStream) -> Result<Self> {
        let (requests, connection) = h2::client::handshake(socket).await?;
        tokio::spawn(connection);
        Ok(Self(requests))
    }

    /// Calls a method with texts of less than 128 bytes as fields 1, 2 and so on.
    pub(crate) async fn call(&self, method: &str, texts: &[&str]) -> Result<Vec<u8>> {
        let mut message = vec![0; 5];
        for (number, text) in (1..).zip(texts) {
            message.push(number << 3 | 2);
            // The length has seven bits in each byte.
            match text.len() {
                len @ ..0x80 => message.push(len as u8),
                len => message.extend([len as u8 | 0x80, (len >> 7) as u8]),
            }
            message.extend(text.bytes());
        }
        let len = u32::try_from(message.len() - 5)?;
        message[1..5].copy_from_slice(&len.to_be_bytes());
        let request = http::Request::post(format!("http://store/etcdserverpb.{method}"));
        let request = request.header("content-type", "application/grpc").header("te", "trailers").body(())?;
        let (response, mut stream) = self.0.clone().ready().await?.send_request(request, false)?;
        stream.send_data(message.into(), true)?;
        let ((head, mut body), mut reply) = (response.await?.into_parts(), Vec::new());
        while let Some(data) = body.data().await.transpose()? {
            body.flow_control().release_capacity(data.len())?;
            reply.extend(data);
        }
        let end = body.trailers().await?.unwrap_or(head.headers);
        ensure!(end.get("grpc-status").is_some_and(|status| status == "0"), "{method}: {end:?}");
        Ok(reply.get(5..).context("an empty reply")?.to_vec())
    }
}

/// Returns the bytes of a field in nested messages, which have only numbers and short contents.
pub(crate) fn field<'m>(mut message: &'m [u8], path: &[u8]) -> Option<&'m [u8]> {
    let [number, inner @ ..] = path else { return Some(message) };
    loop {
        let (tag, rest) = message.split_first()?;
        let (varint, rest) = rest.split_at(rest.iter().position(|byte| *byte < 0x80)? + 1);
        let (value, rest) = if tag & 7 == 0 { (varint, rest) } else { rest.split_at_checked(varint[0].into())? };
        if tag >> 3 == *number {
            return field(value, inner);
        }
        message = rest;
    }
}
