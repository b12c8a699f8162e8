/* services.h - the listening services of a daemon, and where it serves each: one value, wherever addresses go.
 *
 * A new service is a row of SERVICE_ROWS. As text the value is one argument, "imap=192.0.2.1:143 admin=...", in which a
 * daemon passes over the names that it does not know: another may have more services. Pure. */
#ifndef ROOST_BASE_SERVICES_H
#define ROOST_BASE_SERVICES_H

#include "buffer.h"

/* ROW(constant, name, port, is_tls). NAME stands in the text, and the configuration has the address as NAME_listen.
 * PORT is where other mail servers have it; 0: they do not. IS_TLS: TLS begins with the first byte; such a port is for
 * clients alone, as daemons reach the one without it. */
#define SERVICE_ROWS(ROW) \
	ROW(SERVICE_IMAP, "imap", 143, false) \
	ROW(SERVICE_IMAPS, "imaps", 993, true) \
	ROW(SERVICE_LMTP, "lmtp", 2003, false) \
	ROW(SERVICE_POP3, "pop3", 110, false) \
	ROW(SERVICE_POP3S, "pop3s", 995, true) \
	ROW(SERVICE_SIEVE, "sieve", 4190, false) \
	ROW(SERVICE_CSYNC, "csync", 2005, false) \
	ROW(SERVICE_HTTP, "http", 80, false) \
	ROW(SERVICE_HTTPS, "https", 443, true) \
	ROW(SERVICE_API, "api", 0, false) \
	ROW(SERVICE_SYNC, "sync", 0, false) \
	ROW(SERVICE_ADMIN, "admin", 0, false)

#define SERVICE_CONSTANT(constant, name, port, is_tls) constant,
enum service { SERVICE_ROWS(SERVICE_CONSTANT) SERVICE_COUNT };

/* Longest address, bytes; longest text of all, bytes. */
#define SERVICE_ADDRESS_MAX 255
#define SERVICES_TEXT_MAX (SERVICE_COUNT * (SERVICE_ADDRESS_MAX + 16))

/* Owns nothing, and may be copied. Zeros: nothing is served. */
struct services {
	char at[SERVICE_COUNT][SERVICE_ADDRESS_MAX + 1]; /* host:port; "": not served */
	const char *frontend; /* in a command's list of the cluster: the name of a frontend; otherwise NULL */
	char key_server[SERVICE_ADDRESS_MAX + 1]; /* there too: the server of a member that takes server keys */
};

/* "imap", and "imap_listen", the key of the configuration. They live for ever. */
const char *service_name(enum service service);
const char *service_key(enum service service);
bool service_is_tls(enum service service);
unsigned service_port(enum service service);

/* Whether no service has an address. */
bool services_empty(const struct services *s);
/* Set where SERVICE is served; an empty ADDRESS: nowhere. False: it is longer than SERVICE_ADDRESS_MAX, or holds a NUL;
 * nothing is changed. */
bool services_set(struct services *s, enum service service, struct bytes address);
/* Whether A and B serve SERVICE at the same address, or both nowhere. */
bool services_same(const struct services *a, const struct services *b, enum service service);

/* Read TEXT, as services_write() has written it here or in another version. Unknown names, and words without "=", are
 * left out; of a name that stands twice the last counts. False: an address is too long or holds another byte than '!'
 * to '~'; *SERVICES_R is unset then. */
bool services_parse(struct bytes text, struct services *services_r);
/* Append "name=address" of each service that has an address, separated by blanks. A byte that cannot stand in a word
 * becomes '?'. */
void services_write(struct buffer *to, const struct services *s);

#endif
