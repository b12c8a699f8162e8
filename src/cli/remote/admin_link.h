/* admin_link.h - sends the requests that need a login to a daemon's admin port (docs/internals/formats.md "Trace
 * record"). The functions block. Any thread. */
#ifndef ROOST_CLI_ADMIN_LINK_H
#define ROOST_CLI_ADMIN_LINK_H

#include "cluster.h"
#include "http_client.h"

#define ADMIN_LINK_CONNECT_MS 5000
#define ADMIN_LINK_MAX_RESPONSE (16u << 20)

/* The pointers are borrowed. It holds no connection. */
struct admin_link {
	const struct config *config;
	const struct services *at;
	const char *address;
	bool is_tls;
	bool has_folded_terms; /* it can search its trace by any sender and by subject */
};

enum admin_link_state {
	ADMIN_LINK_READY,
	ADMIN_LINK_LEGACY, /* the daemon is older than 0.3.0, or does not accept the mechanism PLAIN */
	ADMIN_LINK_FAILED, /* WHY is set */
};

/* Find out, without credentials, whether NODE accepts such requests, and whether they need TLS. TIMEOUT_MS 0 is
 * ADMIN_LINK_CONNECT_MS. */
enum admin_link_state admin_link_open(struct admin_link *link_r, const struct config *config,
                                      const struct cluster_node *node, uint64_t timeout_ms, struct fault *why);
/* Send BODY as the administrator. TIMEOUT_MS 0 is that of other commands. The caller calls http_response_fini(). */
void admin_link_post(const struct admin_link *link, const char *path, struct bytes body, uint64_t timeout_ms,
                     struct http_response *response_r);
/* Describe a response that is not the expected one. Returns false. */
bool admin_link_explain(const struct admin_link *link, const struct http_response *r, struct fault *why);

#endif
