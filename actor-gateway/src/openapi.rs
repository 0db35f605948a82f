//! Describes the methods for clients that use HTTP, as an OpenAPI document.

use std::{collections::HashSet, sync::Arc};

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Map, Value, json};

use crate::{
    endpoint::Endpoint,
    json_schema::{Components, unused},
    names::pascal,
    settings::Settings,
};

/// The characters that a segment of a path cannot have as they are.
const ESCAPED: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~').remove(b':').remove(b'@');

/// Returns the document for these methods, each with the name of its actor.
pub(crate) fn document(endpoints: &[(String, Arc<Endpoint>)], settings: &Settings) -> Value {
    let failure = json!({
        "type": "object",
        "properties": {
            "message": { "type": "string" },
            "outcome": { "type": "string", "enum": ["not-executed", "unknown", "executed"] },
        },
        "required": ["message", "outcome"],
    });
    let mut components = Components::new(settings.style, Map::from_iter([("Failure".into(), failure)]));
    let (mut paths, mut ids) = (Map::new(), HashSet::new());
    for (actor, endpoint) in endpoints {
        let method = endpoint.info.method();
        let last_word = actor.rsplit(['/', '.', ':']).find(|word| !word.is_empty()).unwrap_or_default();
        let id = unused(&(pascal(last_word) + &pascal(method)), |id| ids.contains(id));
        let mut operation = operation(endpoint, !settings.statuses.is_empty(), &mut components);
        (operation["operationId"], operation["tags"]) = (json!(id), json!([actor]));
        ids.insert(id);
        paths.insert(path(actor, method), json!({ "post": operation }));
    }
    let mut document = json!({
        "openapi": "3.1.0",
        "info": { "title": "Actors", "version": "1" },
        "paths": paths,
        "components": { "schemas": components.named },
    });
    if !settings.access.tokens.is_empty() {
        document["security"] = json!([{ "token": [] }]);
        document["components"]["securitySchemes"] = json!({ "token": { "type": "http", "scheme": "bearer" } });
    }
    document
}

fn path(actor: &str, method: &str) -> String {
    let escape = |segment| utf8_percent_encode(segment, ESCAPED).to_string();
    // Clients would remove such segments.
    let slash = if actor.split('/').any(|segment| matches!(segment, "" | "." | "..")) { "%2F" } else { "/" };
    format!("/{}/{}", actor.split('/').map(escape).collect::<Vec<_>>().join(slash), escape(method))
}

/// `has_statuses` is `true` if the method's own error may come with any status.
fn operation(endpoint: &Endpoint, has_statuses: bool, components: &mut Components) -> Value {
    let mut properties = Map::new();
    for ((name, schema), item) in endpoint.schema.parameters().zip(&endpoint.items_in) {
        let value = components.describe(schema, item.unwrap_or(0));
        properties.insert(name.into(), if item.is_some() { json!({ "type": "array", "items": value }) } else { value });
    }
    let required = endpoint.parameters.iter().filter(|parameter| !parameter.is_optional);
    let required: Vec<_> = required.map(|parameter| parameter.name).collect();
    let request = json!({ "type": "object", "properties": properties, "required": required });

    let content = if endpoint.item_out.is_some() { "text/event-stream" } else { "application/json" };
    let value = components.describe(endpoint.schema.value(), endpoint.item_out.unwrap_or(0));
    let response = |description: &str, content: &str, schema: Value| json!({ "description": description, "content": { content: { "schema": schema } } });
    let mut responses = json!({ "200": response("The result.", content, value) });
    let mut failure = json!({ "$ref": "#/components/schemas/Failure" });
    if endpoint.error.is_some() {
        let error = json!({ "error": components.describe(endpoint.schema.error(), 0) });
        let own = json!({ "allOf": [failure, { "type": "object", "properties": error, "required": ["error"] }] });
        responses["422"] = response("The method has failed with an error of its own.", "application/json", own);
        if has_statuses {
            failure = json!({ "allOf": [failure, { "type": "object", "properties": error }] });
        }
    }
    responses["default"] = response("The call has failed.", "application/json", failure);
    json!({
        "description": endpoint.info.docs().trim(),
        "requestBody": { "required": true, "content": { "application/json": { "schema": request } } },
        "responses": responses,
    })
}
