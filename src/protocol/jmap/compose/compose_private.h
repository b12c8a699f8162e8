/* compose_private.h - the state of one composition. It continues after a problem, so that the error names all. */
#ifndef ROOST_PROTOCOL_JMAP_COMPOSE_PRIVATE_H
#define ROOST_PROTOCOL_JMAP_COMPOSE_PRIVATE_H

#include "compose.h"
#include "compose_content.h"
#include "compose_field.h"

#define MAX_VALUE_MEMBERS 16 /* of an EmailBodyValue that has header properties */

struct composer {
	const struct compose_input *in;
	struct buffer *to;
	struct arena arena;
	const char *unique; /* in hexadecimal digits */
	unsigned part_count;
	json_t *invalid;       /* the SetError; NULL: all properties are valid so far */
	json_t *missing;       /* an object whose keys are the ids of blobs */
	const char *too_large; /* the description; NULL: it is not */
};

/* The header of the message or of one part, while it is written. */
struct header_draft {
	size_t start;  /* in the output */
	json_t *names; /* an object whose keys are the fields that it has, in lower case */
};

/* An EmailBodyPart with the defaults of its position. */
struct part_source {
	json_t *given;
	const char *path; /* of its properties in errors, with a slash at its end */
	const char *type, *disposition;
	struct part_source *children; /* only of a multipart that the server adds; then GIVEN is NULL */
	size_t child_count;
};

/* compose.c: the property NAME below PATH is invalid. REASON reads well after its name. */
void composer_reject(struct composer *x, const char *path, const char *name, const char *reason);
/* Record that PROPERTY stands for the field NAME of H. False: another one does, so it is rejected. */
bool composer_claim_field(struct composer *x, struct header_draft *h, struct bytes name, const char *path,
                          const char *property);
void composer_add_field(struct composer *x, struct header_draft *h, const struct email_field *field, const char *path,
                        const char *property, const json_t *value);
/* Add the fields in the "headers" of OWNER, an Email or a part, for which no other property stands. */
void composer_add_listed_fields(struct composer *x, struct header_draft *h, json_t *owner, const char *path);
/* Whether MORE bytes fit into the message. */
bool composer_has_room(struct composer *x, size_t more);
void composer_insert(struct composer *x, size_t at, struct bytes text);

/* compose_part.c: complete the header H with the fields of PART, and append its body. */
enum content_domain compose_part(struct composer *x, const struct part_source *part, struct header_draft *h,
                                 unsigned depth);

#endif
