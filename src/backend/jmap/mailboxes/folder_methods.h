/* folder_methods.h - the type Mailbox (RFC 8621 section 2), and the parts of it that have files of their own. */
#ifndef ROOST_BACKEND_JMAP_MAILBOXES_FOLDER_METHODS_H
#define ROOST_BACKEND_JMAP_MAILBOXES_FOLDER_METHODS_H

#include "jmap_type.h"

extern const struct jmap_type jmap_mailbox_type;

bool folder_set(struct call *c);

/* For struct jmap_type. */
bool folder_check_condition(struct call *c, json_t *condition);
bool folder_matches(struct call *c, json_t *condition, json_t *object);
bool folder_arrange(struct call *c, json_t *all, json_t *result);
json_t *folder_create(struct call *c, unsigned object, json_t *given);
bool folder_update(struct call *c, unsigned object, json_t *before, json_t *after);
bool folder_destroy(struct call *c, unsigned object, json_t *before);
size_t folder_destroy_rank(struct call *c, json_t *object);

#endif
