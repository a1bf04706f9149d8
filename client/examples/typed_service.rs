//! Bills up to 32 purchases at a time, in order for each key. Ctrl-C or SIGTERM ends it cleanly.

use thalweg_client::{Client, Format, HandlerError, Order, shutdown_signal};

#[derive(serde::Serialize, serde::Deserialize)]
struct Purchase {
    customer: String,
    cents: u64,
}

#[tokio::main]
async fn main() -> Result<(), HandlerError> {
    let broker = std::env::args().nth(1).unwrap_or("127.0.0.1:9092".to_owned());
    let client = Client::builder().bootstrap(broker).build()?;
    let purchases = client.topic::<Purchase>("purchases", Format::json()).await?;
    let consumer = client.consumer().group("billing").subscribe([&purchases]).build().await?;
    let process = consumer.process().concurrency(32).ordered_by(Order::Key);
    let bill = async |purchase: Purchase, _record| {
        eprintln!("billed {} cents to {}", purchase.cents, purchase.customer);
        Ok(())
    };
    Ok(process.until(shutdown_signal()).run_typed(&purchases, bill).await?)
}
