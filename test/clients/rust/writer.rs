//! Writes through redis-rs, as ../program.ts describes.
use std::{env, error::Error, time::Duration};

use redis::cluster::ClusterClient;
use redis::sentinel::{SentinelClient, SentinelNodeConnectionInfo, SentinelServerType};
use redis::{Cmd, HashFieldExpirationOptions, RedisConnectionInfo, RedisResult, SetExpiry};

async fn write_forever(prefix: &str, mut send: impl AsyncFnMut(Cmd) -> RedisResult<()>) {
    let ttl = HashFieldExpirationOptions::default().set_expiration(SetExpiry::EX(3600));
    for number in 0u64.. {
        let key = format!("{prefix}:{}", number % 16);
        match send(Cmd::hset_ex(key, &ttl, &[(number, number)])).await {
            Ok(()) => println!("{number}"),
            Err(error) => eprintln!("{error}"),
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let (group, prefix) = (env::var("GROUP")?, env::var("PREFIX")?);
    let database = env::var("DATABASE")?.parse()?;
    let (name, nodes) = group.split_once(' ').ok_or("GROUP has no nodes")?;
    let urls: Vec<_> = nodes.split(' ').map(|node| format!("redis://{node}")).collect();

    if env::var("MODE")? == "cluster" {
        let client = ClusterClient::builder(urls)
            .database_id(database)
            .connection_timeout(Duration::from_secs(2))
            .response_timeout(Duration::from_secs(5))
            .build()?;
        let mut connection = client.get_async_connection().await?;
        write_forever(&prefix, async |command| command.exec_async(&mut connection).await).await;
    } else {
        let settings = SentinelNodeConnectionInfo::default()
            .set_redis_connection_info(RedisConnectionInfo::default().set_db(database));
        let mut client = SentinelClient::build(urls, name.to_owned(), Some(settings), SentinelServerType::Master)?;
        // A connection from SentinelClient never reconnects, so it is kept only while it works.
        let mut working = None;
        write_forever(&prefix, async |command| {
            let mut connection = match working.take() {
                Some(connection) => connection,
                None => client.get_async_connection().await?,
            };
            command.exec_async(&mut connection).await?;
            working = Some(connection);
            Ok(())
        })
        .await;
    }
    Ok(())
}
