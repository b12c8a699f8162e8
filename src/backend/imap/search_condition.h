/* search_condition.h - evaluates the search keys that only an IMAP session understands (struct imap_condition): sets of
 * message numbers and UIDs, "$", and \Recent. */
#ifndef ROOST_BACKEND_IMAP_SEARCH_CONDITION_H
#define ROOST_BACKEND_IMAP_SEARCH_CONDITION_H

#include "query.h"
#include "selected.h"

/* Resolve the sets of C for a search in SELECTED. This can be repeated for another mailbox. A is the arena of C. */
void conditions_resolve(struct imap_command *c, const struct selected *selected, struct arena *a);
/* Resolve them permanently: message numbers and "$" become the UIDs that they stand for now, and a range of UIDs that
 * ends with "*" also includes future messages. */
void conditions_pin(struct imap_command *c, const struct selected *selected, struct arena *a);
/* Whether a message of SELECTED meets the resolved CONDITION. */
bool condition_is_met(const struct imap_condition *condition, const struct selected *selected,
                      const struct match_candidate *c);

/* The part of SELECTED that the resolved sets of C leave to be searched. If more than LIMIT messages are in these sets
 * (0: no limit), it has only the newest LIMIT (RFC 9738 section 3.1), and *LIMITED_UID_R is the lowest of their UIDs.
 * Otherwise that is 0. */
struct query_scope conditions_scope(const struct imap_command *c, const struct selected *selected, size_t limit,
                                    uint32_t *limited_uid_r);

#endif
