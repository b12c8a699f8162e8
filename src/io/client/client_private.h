/* client_private.h - the one set-up of libcurl, for io/client/ only. */
#ifndef ROOST_CLIENT_PRIVATE_H
#define ROOST_CLIENT_PRIVATE_H

#include <curl/curl.h>
#include <stdint.h>

#include "client_tls.h"

#define CLIENT_DEFAULT_TIMEOUT_MS 120000

struct client_curl_options {
	const char *url;
	const char *protocols; /* the schemes that URL may have, separated by commas */
	struct client_tls tls;
	const char *user, *password; /* NULL: none */
	uint64_t timeout_ms;         /* 0: CLIENT_DEFAULT_TIMEOUT_MS */
	uint64_t connect_timeout_ms; /* 0: as TIMEOUT_MS */
	char *error; /* CURL_ERROR_SIZE bytes for the details of a failure, lent for the handle's life */
};

/* A handle that uses no proxy (whatever the environment sets), follows no redirect, raises no signal, and discards what
 * it receives. The strings are copied. Returns NULL if libcurl cannot be used. Any thread. */
CURL *client_curl_new(const struct client_curl_options *options);
CURLM *client_curl_new_multi(void);

#endif
