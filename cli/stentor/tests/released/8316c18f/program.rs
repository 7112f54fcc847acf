//! Opens the direct conversation with bob, sends a message and prints what the conversation has up to it.

use std::env;

use stentor_client::{Client, ConversationId, Create, FileCursors, From, Incoming, Message, UserId};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let client = Client::builder()
        .gateway(env::var("GATEWAY")?)
        .ca_file(env::var("CA")?)
        .token(env::var("TOKEN")?)
        .cursors(FileCursors::open("hello-cursors")?)
        .connect()
        .await?;
    let chat: ConversationId = client.create_conversation(Create::direct(UserId::new("bob")?)).await?.conversation;
    client.subscribe(&chat, From::Cursor).await?;
    let sent = client.send(&chat, Message::text("hello")).await?;
    while let Some(incoming) = client.next().await {
        let Incoming::Event { conversation, event } = incoming else { continue };
        println!("{} {}: {}", event.seq, event.sender, String::from_utf8_lossy(&event.body));
        client.delivered(&conversation, event.seq);
        if event.seq == sent.seq {
            break;
        }
    }
    client.close().await;
    Ok(())
}
