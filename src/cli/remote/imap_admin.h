/* imap_admin.h - an administrator's IMAP connection to a daemon of the cluster. Run commands with imap_client_run(). */
#ifndef ROOST_CLI_IMAP_ADMIN_H
#define ROOST_CLI_IMAP_ADMIN_H

#include "cluster.h"
#include "config.h"
#include "imap_client.h"
#include "names.h"
#include "services.h"

/* How a tool reaches the SERVICE of the daemon AT: it logs in with mupdate_authname and mupdate_password. From another
 * host it requires TLS, verified with tls_client_ca_file, unless `allowplaintext` is set. It waits 5 s for the
 * connection, and then at most a minute at a time. The caller sets the scheme. The result borrows from CONFIG and
 * ADDRESS. */
struct client_stream_options imap_admin_options(const struct config *config, const struct services *at,
                                                enum service service);

/* A client for the IMAP or IMAPS service of AT. It connects and logs in with its first command. Returns NULL with WHY
 * if there is no such service or no password. */
struct imap_client *imap_admin_new(const struct config *config, const struct services *at, struct fault *why);
/* The same, but it logs in immediately. NAMES, unless it is NULL, receives the daemon's hierarchy separator. */
struct imap_client *imap_admin_open(const struct config *config, const struct services *at, struct names *names,
                                    struct fault *why);
/* Log in on behalf of USER, and note in NAMES whether their folders are beside the INBOX or below it. */
struct imap_client *imap_admin_open_as(const struct config *config, const struct services *at, const char *user,
                                       struct names *names, struct fault *why);
/* The clients that imap_admin_new() makes in this process from now on wait at most MS at a time. */
void imap_admin_set_patience(uint64_t ms);
/* A client that is logged in at the first frontend of C that accepts it; NULL with WHY. *SEPARATOR receives its
 * hierarchy separator. Unless that is NUL at first, frontends with another one are skipped. */
struct imap_client *imap_admin_at_frontend(const struct config *config, const struct cluster *c, char *separator,
                                           struct fault *why);
/* Like imap_client_query(), for the command FORM. Each '?' in it stands for the next of STRINGS, which is quoted. */
bool imap_admin_ask(struct imap_client *c, const char *form, const struct bytes *strings, imap_values_fn *fn, void *arg,
                    struct fault *why);
/* The same on a connection of its own, which waits at most TIMEOUT_MS at a time. */
bool imap_admin_ask_once(const struct config *config, const struct services *at, uint64_t timeout_ms, const char *form,
                         const struct bytes *strings, imap_values_fn *fn, void *arg, struct fault *why);
/* Send XSCRIPTS for USER. */
bool imap_admin_ask_scripts(struct imap_client *c, struct bytes user, imap_values_fn *fn, void *arg, struct fault *why);
/* If WORD begins the response NAME and has at least COUNT values, store their texts in FIELDS_R, and return true. */
bool imap_admin_fields(const struct imap_value *word, const char *name, struct bytes *fields_r, size_t count);
/* Whether a mailbox with these ATTRIBUTES of a LIST response can be opened. */
bool imap_admin_is_selectable(const struct imap_value *attributes);
/* From now on \Seen is that of each mailbox's owner, not the administrator's. *IS_CERTAIN_R is false if the daemon does
 * not support that. */
bool imap_admin_use_owner_seen(struct imap_client *c, bool *is_certain_r, struct fault *why);

#endif
