/* push_state.h - which states a client knows, and the StateChange (RFC 8620 section 7.1) that brings it up to date.
 * Pure.
 *
 * *States* are a JSON object { account id: { type: state } }. *Types* are names that are separated by spaces; NULL
 * stands for all. A client's knowledge is a list of short digests, one for each account and type. As text it is an
 * event id or a pushState, which any frontend can read. */
#ifndef ROOST_PROTOCOL_JMAP_PUSH_STATE_H
#define ROOST_PROTOCOL_JMAP_PUSH_STATE_H

#include <jansson.h>

#include "buffer.h"

#define PUSH_MAX_TYPES 64
#define PUSH_MAX_TYPE_LENGTH 64

/* Append NAME to a list of types. False: it cannot be the name of a type, or the list is too long. */
bool push_types_add(struct buffer *types, struct bytes name);
/* A new string with the types in the JSON array LIST. NULL if LIST is anything else. */
char *push_types_of(const json_t *list);

/* Make KNOWN describe STATES. Returns a new StateChange with the TYPES that KNOWN did not have; NULL if there are none.
 * An account whose value is null has unknown states, and KNOWN keeps what it has of it. */
json_t *push_state_advance(struct buffer *known, json_t *states, const char *types);

/* Append the text of KNOWN. A long one has one digest for each account, so all of that account's types are then
 * reported to a client that returns after any of them has changed. */
void push_state_write(struct bytes known, struct buffer *to);
/* Set KNOWN from such a TEXT. A malformed one yields no knowledge. */
void push_state_read(struct bytes text, struct buffer *known);

#endif
