//! `stentor admin kafka`.

use std::{fs, path::PathBuf};

use serde_json::json;
use stentor_cli_core::{failure::Failure, output::Output};
use stentor_proto::{
    method::admin,
    v1::{DeliveryFilter, GetKafkaSinkRequest, GetKafkaSinkResponse, KafkaSink, SaslMechanism, SetKafkaSinkRequest},
};

use super::{
    args::{KafkaArgs, KafkaVerb},
    show,
};
use crate::scope::Scope;

/// Calls the verb.
pub(crate) async fn run(verb: KafkaVerb, for_app: Option<&str>, output: Output) -> Result<(), Failure> {
    let context = match &verb {
        KafkaVerb::Set(args) => &args.context,
        KafkaVerb::Show(context) | KafkaVerb::Remove(context) => context,
    };
    let api = Scope::open(context, for_app, output).await?.api;
    match verb {
        KafkaVerb::Set(args) => {
            let sink = sink(*args)?;
            let (value, text) = (json!({ "topic": sink.topic }), format!("events go to the topic {}", sink.topic));
            api.call::<admin::SetKafkaSink>(SetKafkaSinkRequest { sink: Some(sink), remove: false }).await?;
            output.result(&value, &text)
        }
        KafkaVerb::Remove(_) => {
            api.call::<admin::SetKafkaSink>(SetKafkaSinkRequest { sink: None, remove: true }).await?;
            output.result(&json!({ "removed": true }), "the Kafka sink is removed")
        }
        KafkaVerb::Show(_) => {
            print(api.call::<admin::GetKafkaSink>(GetKafkaSinkRequest { with_status: true }).await?, output)
        }
    }
}

fn read(file: Option<PathBuf>) -> Result<String, Failure> {
    let Some(file) = file else { return Ok(String::new()) };
    fs::read_to_string(&file).map_err(|error| Failure::misuse(format!("{}: {error}", file.display())))
}

fn sink(args: KafkaArgs) -> Result<KafkaSink, Failure> {
    Ok(KafkaSink {
        brokers: args.brokers,
        topic: args.topic,
        filter: Some(args.filter.applied_to(DeliveryFilter::default())),
        with_text: args.with_text,
        tls: args.tls,
        sasl: args.sasl.map_or(SaslMechanism::Unspecified as i32, |sasl| sasl as i32),
        username: args.username.unwrap_or_default(),
        password: read(args.password_file)?.trim_end_matches(['\r', '\n']).to_owned(),
        max_batch_bytes: args.max_batch_bytes.unwrap_or(0),
        compression: args.compression as i32,
        client_certificate: read(args.client_cert)?,
        client_key: read(args.client_key)?,
    })
}

fn print(GetKafkaSinkResponse { sink, status }: GetKafkaSinkResponse, output: Output) -> Result<(), Failure> {
    let Some(sink) = sink else { return output.result(&json!({ "sink": null }), "the app has no Kafka sink") };
    let status = status.unwrap_or_default();
    if output.json() {
        let sasl = sink.sasl().as_str_name().trim_start_matches("SASL_MECHANISM_").to_lowercase().replace('_', "-");
        let compression = sink.compression().as_str_name().trim_start_matches("KAFKA_COMPRESSION_").to_lowercase();
        let sink = json!({
            "brokers": sink.brokers, "topic": sink.topic, "filter": show::filter_value(sink.filter.clone()),
            "with_text": sink.with_text, "tls": sink.tls, "sasl": (sink.sasl != 0).then_some(sasl),
            "username": sink.username, "max_batch_bytes": sink.max_batch_bytes,
            "compression": (sink.compression != 0).then_some(compression), "client_certificate": sink.client_certificate,
        });
        return output.value(&json!({ "sink": sink, "status": show::status_value(&status) }));
    }
    show::warn("the sink", &status, output);
    let state = if status.failing_conversations > 0 { "failing" } else { "active" };
    let row = vec![sink.brokers.join(","), sink.topic, state.to_owned(), show::lag(&status), show::last_error(&status)];
    output.table(&["brokers", "topic", "state", "lag", "last error"], [row])
}
