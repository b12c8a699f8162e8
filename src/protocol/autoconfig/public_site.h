/* public_site.h - the names and ports by which clients reach the site, according to a frontend's configuration. Pure.
 */
#ifndef ROOST_AUTOCONFIG_PUBLIC_SITE_H
#define ROOST_AUTOCONFIG_PUBLIC_SITE_H

#include "config.h"

/* For each purpose, in the order in which clients should prefer them. */
enum public_service {
	PUBLIC_IMAPS,
	PUBLIC_IMAP,
	PUBLIC_POP3S,
	PUBLIC_POP3,
	PUBLIC_SUBMISSIONS,
	PUBLIC_SUBMISSION,
	PUBLIC_SIEVE,
	PUBLIC_HTTPS,
	PUBLIC_HTTP,
	PUBLIC_SERVICE_COUNT,
};

#define PUBLIC_MAX_MX_HOSTS 10 /* SPF's limit for the mechanism mx */
#define PUBLIC_MAX_FORMER_MX_HOSTS 40
#define PUBLIC_DAV_PATH "/dav/"

enum public_security { PUBLIC_PLAIN, PUBLIC_STARTTLS, PUBLIC_TLS };

/* The names are borrowed. */
struct public_site {
	struct bytes name;                    /* empty: not configured */
	struct bytes submission_server;       /* empty: NAME */
	unsigned ports[PUBLIC_SERVICE_COUNT]; /* 0: not offered */
	struct bytes mx_hosts;                /* words; empty: NAME, with an MTA of which nothing is known */
	struct bytes former_mx_hosts;         /* words */
	struct bytes service_address;         /* words: the addresses of NAME; empty: they are not known */
	struct bytes spf_includes;            /* words */
	struct bytes mta_sts;                 /* as the key; empty for a frontend that serves no policy */
	bool has_signer;                      /* the caller clears it if the account `dkim_signer` does not exist */
	bool has_certificate;
	bool logins_have_domains;
	bool has_carddav, has_caldav; /* the caller clears the latter in a build without calendars */
};

/* As in `public_ports` and in SRV records, such as "imaps". */
const char *public_service_name(enum public_service service);

struct public_site public_site_of(const struct config *c);
/* Checks the keys that public_site_of() reads. */
bool public_site_check_config(const struct config *c, struct fault *why);
/* Append "public" to a JSON object. */
void public_site_json(const struct public_site *site, struct buffer *to);

/* The name under which the host of the frontend with the configuration C receives mail. It may be NULL. */
const char *public_site_mx_name(const struct config *c);
/* Append the start of the URLs for users, as in "https://mail.example.org". SITE has a name. */
void public_site_add_origin(const struct public_site *site, struct buffer *to);
struct bytes public_site_host(const struct public_site *site, enum public_service service);
enum public_security public_site_security(const struct public_site *site, enum public_service service);
/* Whether HOST is an IPv4 or IPv6 address, and not a name. */
bool public_host_is_address(struct bytes host);
/* Whether HOST is an address, or a host name in ASCII without a final dot. */
bool public_host_is_valid(struct bytes host);

#endif
