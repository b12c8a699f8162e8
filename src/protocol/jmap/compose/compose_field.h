/* compose_field.h - writes header fields from the forms of RFC 8621 section 4.1.2. No value can begin another field.
 * An address stays UTF-8 (RFC 6532) if its local part needs that; other text is encoded. Pure. */
#ifndef ROOST_PROTOCOL_JMAP_COMPOSE_FIELD_H
#define ROOST_PROTOCOL_JMAP_COMPOSE_FIELD_H

#include "email_header.h"
#include "jmap_json.h"

/* Append the field, or with is_all the fields, that VALUE describes. Null and an empty list add nothing. Returns NULL,
 * or a static reason that reads well after the property's name; TO may then have a part of the field. */
const char *compose_field(struct buffer *to, const struct email_field *field, const json_t *value);
/* Append a field whose BODY has no control characters, and fold it. Returns NULL, or such a reason if a word had to
 * be split. The field is complete in both cases. */
const char *compose_folded_field(struct buffer *to, struct bytes name, struct bytes body);
/* TEXT without white space, and then without one pair of angle brackets, around it. */
struct bytes compose_without_brackets(struct bytes text);
/* Whether TEXT is not empty, and has neither control characters nor spaces nor any of EXCLUDED. */
bool compose_is_word(struct bytes text, const char *excluded);

#endif
