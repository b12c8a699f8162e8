/* reload.h - what a running daemon takes in again on SIGHUP: its configuration file, but for what needs a restart, and
 * its certificates. */
#ifndef ROOST_PEER_RELOAD_H
#define ROOST_PEER_RELOAD_H

#include "config.h"
#include "tls.h"

struct reload {
	const struct config *config;
	struct tls_context *server; /* NULL: it was started without a certificate, and needs a restart to have one */
	struct tls_context *client; /* NULL: it dials no other daemon */
	struct tls_context *cyrus;  /* NULL: it has no cyrus_ca_file */
	/* Whether this role can run with CONFIG; called with ARG. */
	bool (*check)(const void *arg, const struct config *config, struct fault *why);
	const void *arg;
	const char *fixed; /* keys, separated by blanks, that need a restart in this role and not in others */
};

/* Make the contexts of SERVER, if there is a certificate, and CLIENT. False with WHY. */
bool reload_open_tls(const struct config *config, struct tls_context **server_r, struct tls_context **client_r,
                     struct fault *why);
/* Make the context for Cyrus backends, if cyrus_ca_file is set. False with WHY. */
bool reload_open_cyrus_tls(const struct config *config, struct tls_context **cyrus_r, struct fault *why);

/* Read the file again. If it is wrong all values stay as they are. Whatever comes of it is logged, with the keys that
 * changed and those that need a restart. */
void reload_config(const struct reload *r);
/* Read the certificates again, as the configuration names them now. False with WHY about the first that is refused:
 * that one stays as it was. */
bool reload_tls(const struct reload *r, struct fault *why);
/* What of the configuration counts for the whole process: the log's level, how long silent connections are borne. */
void reload_process(const struct config *config);

#endif
