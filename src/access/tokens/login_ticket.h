/* login_ticket.h - the proof of a login, which a login process issues and backends demand. Any thread.
 *
 * A ticket is the permit of the login with a service and a period of validity, encrypted and authenticated with
 * `ticket_key`. Its text is base64url. */
#ifndef ROOST_ACCESS_TOKENS_LOGIN_TICKET_H
#define ROOST_ACCESS_TOKENS_LOGIN_TICKET_H

#include "permit.h"

/* The service of the tickets with which the API's workers log in at frontends. It opens no mailbox, and the id in its
 * permit names the one frontend that accepts it. */
#define TICKET_FOR_FRONTENDS "frontend"
/* They send this prefix and the ticket as the password of `proxy_authname`. */
#define TICKET_PASSWORD_PREFIX "roost-ticket~"

/* The field of IMAP's ID in which a login process reports its monotonic clock to a backend. */
#define TICKET_CLOCK_FIELD "roost-ticket-clock"

/* Append a reading of the clock that dates this process's tickets. */
void ticket_clock_write(struct buffer *to);
/* Measure the age of an issuer's tickets from READING, which must be fresh and must not come from a frontend. */
void ticket_clock_learn(struct bytes reading);

/* SERVICE is the name of a protocol, as in struct login_class. */
void ticket_issue(const struct config *c, const char *service, const struct permit *p, struct buffer *to);
/* Returns the permit if TICKET lets its bearer act as USER in one of the SERVICES now, and otherwise NULL with WHY. The
 * caller frees it. */
struct permit *ticket_verify(const struct config *c, struct bytes ticket, const char *services, struct bytes user,
                             struct fault *why);
/* Append a new ticket if the login still holds by the registry, and the name to recheck in LDAP or SQL to PERSON_R.
 * False with WHY, which is a FAULT_CLIENT if that is final. */
bool ticket_renew(const struct config *c, struct users *users, struct bytes ticket, struct buffer *to,
                  struct buffer *person_r, struct fault *why);

#endif
