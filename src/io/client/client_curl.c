/* client_curl.c - every libcurl handle of the program is created here, with the restrictions that all clients share. */
#include "client_private.h"

#include <openssl/ssl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "alloc.h"
#include "buffer.h"
#include "clock.h"
#include "host_lookup.h"
#include "map.h"
#include "net_address.h"
#include "tls.h"
#include "version.h"

#define CA_CACHE_MAX_S 86400
#define LIBCURL_SYMBOL(name) { #name, &libcurl.name },

struct client_libcurl libcurl;
static const struct library_symbol libcurl_symbols[] = { LIBCURL_FUNCTIONS(LIBCURL_SYMBOL){ 0 } };
static struct library libcurl_library = { .file = libcurl_file, .package = "libcurl", .symbols = libcurl_symbols };

static void init_libcurl(void)
{
	(void)libcurl.curl_global_init(CURL_GLOBAL_DEFAULT); /* after a failure, creating a handle fails */
}

bool client_curl_load(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	return library_load(&libcurl_library, NULL) && pthread_once(&once, init_libcurl) == 0;
}

const char *client_curl_error(CURLcode code)
{
	return client_curl_load() ? libcurl.curl_easy_strerror(code) : libcurl_library.problem;
}

/* By default libcurl writes to the standard output. */
static size_t discard_data(char *data, size_t size, size_t count, void *arg)
{
	(void)data;
	(void)arg;
	return size * count;
}

/* IMAP follows in the list, because Cyrus rejects a client that offers only unknown protocols. */
static CURLcode offer_cluster_protocol(CURL *curl, void *ctx, void *arg)
{
	static const uint8_t protocols[] = "\5" TLS_CLUSTER_PROTOCOL "\4imap";

	(void)curl, (void)arg;
	return SSL_CTX_set_alpn_protos(ctx, protocols, sizeof(protocols) - 1) == 0 ? CURLE_OK : CURLE_OUT_OF_MEMORY;
}

static bool libcurl_uses_openssl(void)
{
	return bytes_starts(bytes_of(libcurl.curl_version_info(CURLVERSION_NOW)->ssl_version), BYTES_LIT("OpenSSL/"));
}

static void set_tls_options(CURL *curl, const struct client_tls *tls)
{
	(void)libcurl.curl_easy_setopt(curl, CURLOPT_SSL_VERIFYPEER, tls->is_unverified ? 0L : 1L);
	(void)libcurl.curl_easy_setopt(curl, CURLOPT_SSL_VERIFYHOST, tls->is_unverified ? 0L : 2L);
	/* A resumed session is not verified, so a server would stay trusted after its CA is removed from the file. */
	(void)libcurl.curl_easy_setopt(curl, CURLOPT_SSL_SESSIONID_CACHE, 0L);
	if (!tls->allows_old_versions)
		(void)libcurl.curl_easy_setopt(curl, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
	if (tls->ca_file != NULL)
		(void)libcurl.curl_easy_setopt(curl, CURLOPT_CAINFO, tls->ca_file);
	if (tls->ca_file != NULL && tls->ignores_ca_directory)
		(void)libcurl.curl_easy_setopt(curl, CURLOPT_CAPATH, NULL);
	if (tls->wants_cluster_certificate && libcurl_uses_openssl())
		(void)libcurl.curl_easy_setopt(curl, CURLOPT_SSL_CTX_FUNCTION, offer_cluster_protocol);
	if (tls->cert_file != NULL)
		(void)libcurl.curl_easy_setopt(curl, CURLOPT_SSLCERT, tls->cert_file);
	if (tls->key_file != NULL)
		(void)libcurl.curl_easy_setopt(curl, CURLOPT_SSLKEY, tls->key_file);
}

bool client_curl_omits_ca_directory(const struct client_tls *tls, const struct client_ca_cache *cache)
{
	return CURL_AT_LEAST_VERSION(7, 87, 0) && cache != NULL && !cache->needs_directory && tls->ca_file == NULL;
}

#if CURL_AT_LEAST_VERSION(7, 87, 0)
static uint64_t stamp_ca_file(const char *path)
{
	struct stat st = { 0 };
	const bool exists = path != NULL && stat(path, &st) == 0;
	const uint64_t facts[] = { exists,
		                   st.st_dev,
		                   st.st_ino,
		                   (uint64_t)st.st_size,
		                   (uint64_t)st.st_ctim.tv_sec,
		                   (uint64_t)st.st_ctim.tv_nsec };

	return map_hash(bytes_make(facts, sizeof(facts))) | 1;
}

/* libcurl cannot be asked to drop its cache, but each handle sets the age that it accepts. */
static long ca_cache_seconds(CURL *curl, const struct client_curl_options *o)
{
	struct client_ca_cache *cache = o->ca_cache;
	const char *path = o->tls.ca_file;
	uint64_t stamp;

	if (cache == NULL || !bytes_starts_nocase(bytes_of(o->url), BYTES_LIT("https:")))
		return 0;
	if (path == NULL)
		(void)libcurl.curl_easy_getinfo(curl, CURLINFO_CAINFO, &path);
	stamp = stamp_ca_file(path);
	if (cache->file_stamp != 0 && cache->file_stamp != stamp)
		cache->changed_ms = clock_mono_ms();
	cache->file_stamp = stamp;
	return cache->changed_ms == 0 ? CA_CACHE_MAX_S
	                              : (long)MIN((clock_mono_ms() - cache->changed_ms) / 1000, CA_CACHE_MAX_S);
}
#endif

CURL *client_curl_new(const struct client_curl_options *o)
{
	const long timeout_ms = o->timeout_ms != 0 ? (long)o->timeout_ms : CLIENT_DEFAULT_TIMEOUT_MS;
	CURL *curl = client_curl_load() ? libcurl.curl_easy_init() : NULL;

	if (curl == NULL)
		return NULL;
	(void)libcurl.curl_easy_setopt(curl, CURLOPT_URL, o->url);
	(void)libcurl.curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, o->protocols);
	(void)libcurl.curl_easy_setopt(curl, CURLOPT_USERAGENT, roost_user_agent);
	(void)libcurl.curl_easy_setopt(curl, CURLOPT_PROXY, "");
	(void)libcurl.curl_easy_setopt(curl, CURLOPT_FOLLOWLOCATION, 0L);
	(void)libcurl.curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
	(void)libcurl.curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, timeout_ms);
	(void)libcurl.curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT_MS,
	                               o->connect_timeout_ms != 0 ? (long)o->connect_timeout_ms : timeout_ms);
	(void)libcurl.curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, o->error);
	(void)libcurl.curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, discard_data);
#if CURL_AT_LEAST_VERSION(7, 87, 0)
	(void)libcurl.curl_easy_setopt(curl, CURLOPT_QUICK_EXIT, 1L); /* a silent name server cannot delay a timeout */
	(void)libcurl.curl_easy_setopt(curl, CURLOPT_CA_CACHE_TIMEOUT, ca_cache_seconds(curl, o));
#endif
	set_tls_options(curl, &o->tls);
	if (client_curl_omits_ca_directory(&o->tls, o->ca_cache))
		(void)libcurl.curl_easy_setopt(curl, CURLOPT_CAPATH, NULL);
	(void)libcurl.curl_easy_setopt(curl, CURLOPT_USERNAME, o->user);
	(void)libcurl.curl_easy_setopt(curl, CURLOPT_PASSWORD, o->password);
	return curl;
}

/* libcurl has its own rules for localhost and for international names. */
char *client_curl_named_address(const char *url)
{
	CURLU *parsed = client_curl_load() ? libcurl.curl_url() : NULL;
	char *host = NULL, *port = NULL, *address = NULL;

	if (parsed == NULL)
		return NULL;
	if (libcurl.curl_url_set(parsed, CURLUPART_URL, url, 0) == CURLUE_OK &&
	    libcurl.curl_url_get(parsed, CURLUPART_HOST, &host, 0) == CURLUE_OK &&
	    libcurl.curl_url_get(parsed, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT) == CURLUE_OK &&
	    bytes_is_ascii(bytes_of(host)) && !net_address_is_loopback(bytes_of(host)) &&
	    !bytes_ends(bytes_of(host), BYTES_LIT(".localhost")))
		address = must_printf("%s:%s", host, port);
	libcurl.curl_free(host);
	libcurl.curl_free(port);
	libcurl.curl_url_cleanup(parsed);
	if (address != NULL && host_needs_lookup(address))
		return address;
	free(address);
	return NULL;
}

bool client_curl_set_addresses(CURL *curl, const char *address, struct curl_slist **list, struct fault *why)
{
	struct host_addresses found;
	struct buffer entry = { 0 };

	if (!host_lookup_result(address, &found, why))
		return false;
	buffer_add_str(&entry, address);
	for (size_t i = 0; i < found.count; i++)
		buffer_addf(&entry, strchr(found.text[i], ':') != NULL ? "%c[%s]" : "%c%s", i == 0 ? ':' : ',',
		            found.text[i]);
	buffer_add_u8(&entry, '\0');
	libcurl.curl_slist_free_all(*list);
	/* The option cannot express the zone of a link-local address. */
	*list = strchr((char *)entry.p, '%') == NULL ? libcurl.curl_slist_append(NULL, (char *)entry.p) : NULL;
	(void)libcurl.curl_easy_setopt(curl, CURLOPT_RESOLVE, *list);
	buffer_fini(&entry);
	return true;
}

CURLM *client_curl_new_multi(void)
{
	return client_curl_load() ? libcurl.curl_multi_init() : NULL;
}
