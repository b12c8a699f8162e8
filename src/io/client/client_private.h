/* client_private.h - the one set-up of libcurl, for io/client/ only. */
#ifndef ROOST_CLIENT_PRIVATE_H
#define ROOST_CLIENT_PRIVATE_H

#include <curl/curl.h>
#include <stdint.h>

#include "client_tls.h"
#include "library.h"

#define CLIENT_DEFAULT_TIMEOUT_MS 120000

/* libcurl defines these two as macros, which cannot name members. */
#undef curl_easy_getinfo
#undef curl_easy_setopt

/* clang-format off */
#define LIBCURL_FUNCTIONS(F) \
	F(curl_easy_cleanup) F(curl_easy_getinfo) F(curl_easy_init) F(curl_easy_perform) F(curl_easy_recv) \
	F(curl_easy_send) F(curl_easy_setopt) F(curl_easy_strerror) F(curl_free) F(curl_global_init) \
	F(curl_multi_add_handle) F(curl_multi_cleanup) F(curl_multi_info_read) F(curl_multi_init) \
	F(curl_multi_perform) F(curl_multi_poll) F(curl_multi_remove_handle) F(curl_multi_wakeup) \
	F(curl_slist_append) F(curl_slist_free_all) F(curl_url) F(curl_url_cleanup) F(curl_url_get) F(curl_url_set) \
	F(curl_version_info)
/* clang-format on */

/* Filled by client_curl_load(). A handle exists only after that has succeeded. */
extern struct client_libcurl {
	LIBCURL_FUNCTIONS(LIBRARY_POINTER)
} libcurl;

/* Tracks the file from which a multi handle has cached its CAs. Zero-initialize. */
struct client_ca_cache {
	uint64_t file_stamp;  /* 0: no file was used yet */
	uint64_t changed_ms;  /* when a change was last noticed; 0: never */
	bool needs_directory; /* the system's directory of CAs may have a CA that its file lacks */
};

struct client_curl_options {
	const char *url;
	const char *protocols; /* the schemes that URL may have, separated by commas */
	struct client_tls tls;
	struct client_ca_cache *ca_cache; /* that of the multi handle; NULL: each connection reads the CAs */
	const char *user, *password;      /* NULL: none */
	uint64_t timeout_ms;              /* 0: CLIENT_DEFAULT_TIMEOUT_MS */
	uint64_t connect_timeout_ms;      /* 0: as TIMEOUT_MS */
	char *error; /* CURL_ERROR_SIZE bytes for the details of a failure, lent for the handle's life */
};

/* Load and initialize libcurl, unless that has been done. Any thread. */
bool client_curl_load(void);
/* A static text for CODE, or the reason why libcurl could not be loaded. */
const char *client_curl_error(CURLcode code);
/* A handle that uses no proxy (whatever the environment sets), follows no redirect, raises no signal, and discards what
 * it receives. The strings are copied. Returns NULL if libcurl cannot be used. Any thread. */
CURL *client_curl_new(const struct client_curl_options *options);
/* Whether a handle with CACHE leaves out the system's directory of CAs although TLS trusts it. libcurl caches nothing
 * otherwise. If verification fails, the caller sets needs_directory and tries again. */
bool client_curl_omits_ca_directory(const struct client_tls *tls, const struct client_ca_cache *cache);
CURLM *client_curl_new_multi(void);

/* A new string with the HOST:PORT of URL if host_lookup.h can resolve its name; otherwise NULL. */
char *client_curl_named_address(const char *url);
/* Give CURL the known addresses of that name, so that it makes no lookup. The caller frees *LIST after the handle.
 * False with WHY, which may be NULL. */
bool client_curl_set_addresses(CURL *curl, const char *address, struct curl_slist **list, struct fault *why);

#endif
