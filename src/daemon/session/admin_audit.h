/* admin_audit.h - records in the audit log what an administrator changes by IMAP or ManageSieve, and which mailboxes
 * of others they open. The daemon at which they have logged in does this, because only it knows their name and address.
 *
 * A command's event lives in an arena, and is recorded when that is freed. An administrator who hangs up before the
 * answer is therefore recorded too. */
#ifndef ROOST_SESSION_ADMIN_AUDIT_H
#define ROOST_SESSION_ADMIN_AUDIT_H

#include "arena.h"
#include "conn.h"
#include "imap_command.h"
#include "managesieve_command.h"
#include "names.h"

struct audit_event;

/* Whether the command C may need an event, if AUTHCID acts as the user of N. It is quick for ordinary users. */
bool admin_audit_applies(const struct names *n, const char *authcid, const struct imap_command *c);
/* For a command to which that applies. SELECTED is an internal name, or empty. NULL: it needs no event. */
struct audit_event *admin_audit_imap(struct arena *a, const struct conn *conn, const struct names *n,
                                     const char *authcid, const struct imap_command *c, struct bytes selected);
/* NULL: the command needs no event. */
struct audit_event *admin_audit_sieve(struct arena *a, const struct conn *conn, const struct names *n,
                                      const char *authcid, const struct managesieve_command *c);
/* Set the outcome of EVENT, which may be NULL. */
void admin_audit_answer(struct arena *a, struct audit_event *event, bool is_ok, struct bytes text);

#endif
