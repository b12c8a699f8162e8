/* public_site.c - a service's public port is the one that the frontend listens at, unless `public_ports` has another.
 */
#include "public_site.h"

#include <arpa/inet.h>
#include <string.h>

#include "json.h"
#include "user_name.h"
#include "words.h"

#define MAX_HOST_LENGTH 253
#define MAX_LABEL_LENGTH 63
#define MAX_SPF_INCLUDES 8 /* of ten lookups, one is for mx and one for submission_server */

static const struct {
	const char *name;
	const char *key; /* NULL: the MTA offers it, at USUAL_PORT */
	unsigned usual_port;
	bool is_tls;
} public_services[PUBLIC_SERVICE_COUNT] = {
	[PUBLIC_IMAPS] = { "imaps", "imaps_listen", 0, true },
	[PUBLIC_IMAP] = { "imap", "imap_listen", 0, false },
	[PUBLIC_POP3S] = { "pop3s", "pop3s_listen", 0, true },
	[PUBLIC_POP3] = { "pop3", "pop3_listen", 0, false },
	[PUBLIC_SUBMISSIONS] = { "submissions", NULL, 465, true },
	[PUBLIC_SUBMISSION] = { "submission", NULL, 587, false },
	[PUBLIC_SIEVE] = { "sieve", "sieve_listen", 0, false },
	[PUBLIC_HTTPS] = { "https", "https_listen", 0, true },
	[PUBLIC_HTTP] = { "http", "http_listen", 0, false },
};

const char *public_service_name(enum public_service service)
{
	return public_services[service].name;
}

/* The port of the first address of KEY, or 0. */
static unsigned configured_port(const struct config *c, const char *key)
{
	const struct bytes all = bytes_of(config_string(c, key)), first = bytes_sub(all, 0, bytes_find(all, ' '));
	uint64_t port;

	return bytes_to_u64(bytes_from(first, bytes_rfind(first, ':') + 1), UINT16_MAX, &port) ? (unsigned)port : 0;
}

/* WORD is SERVICE=PORT. False: it is not. */
static bool override_port(struct public_site *site, struct bytes word)
{
	const size_t sign = bytes_find(word, '=');
	uint64_t port;

	for (size_t i = 0; i < PUBLIC_SERVICE_COUNT; i++) {
		if (bytes_equal_str(bytes_sub(word, 0, sign), public_services[i].name) &&
		    bytes_to_u64(bytes_from(word, sign + 1), UINT16_MAX, &port)) {
			site->ports[i] = (unsigned)port;
			return true;
		}
	}
	return false;
}

struct public_site public_site_of(const struct config *c)
{
	struct public_site site = { .name = bytes_of(config_string(c, "public_name")),
		                    .submission_server = bytes_of(config_string(c, "submission_server")),
		                    .mx_hosts = config_words(c, "mx_hosts"),
		                    .former_mx_hosts = config_words(c, "former_mx_hosts"),
		                    .service_address = config_words(c, "service_address"),
		                    .spf_includes = config_words(c, "spf_include"),
		                    .mta_sts = bytes_of(config_string(c, "mta_sts")),
		                    .has_signer = config_is_set(c, "dkim_signer"),
		                    .has_certificate = config_is_set(c, "tls_server_cert"),
		                    .logins_have_domains = user_names_have_domains(c),
		                    .has_carddav = config_switch(c, "dav"),
		                    .has_caldav = config_switch(c, "dav") };
	struct bytes word;

	for (size_t i = 0; i < PUBLIC_SERVICE_COUNT; i++) {
		const char *key = public_services[i].key;

		site.ports[i] = key != NULL ? configured_port(c, key) : public_services[i].usual_port;
	}
	for (size_t i = 0; config_word(c, "public_ports", i, &word); i++)
		(void)override_port(&site, word);
	return site;
}

bool public_host_is_address(struct bytes host)
{
	char text[INET6_ADDRSTRLEN] = "";
	struct in6_addr address;

	if (host.n == 0 || host.n >= sizeof(text) || bytes_find(host, '\0') < host.n)
		return false;
	memcpy(text, host.p, host.n);
	return inet_pton(AF_INET, text, &address) == 1 || inet_pton(AF_INET6, text, &address) == 1;
}

bool public_host_is_valid(struct bytes host)
{
	size_t label = 0;

	if (public_host_is_address(host))
		return true;
	for (size_t i = 0; i < host.n; i++) {
		const uint8_t c = host.p[i];

		if (c == '.' && label > 0)
			label = 0;
		else if ((!ascii_is_alnum(c) && c != '-' && c != '_') || ++label > MAX_LABEL_LENGTH)
			return false;
	}
	return label > 0 && host.n <= MAX_HOST_LENGTH;
}

static bool check_host_key(const struct config *c, const char *key, struct fault *why)
{
	const char *host = config_string(c, key);

	return host == NULL || public_host_is_valid(bytes_of(host)) ||
	       config_fault(c, key, why, "\"%s\" is not one host name in ASCII, without a port", host);
}

static bool check_names_key(const struct config *c, const char *key, size_t max, struct fault *why)
{
	struct bytes word;

	for (size_t i = 0; config_word(c, key, i, &word); i++) {
		if (!public_host_is_valid(word) || public_host_is_address(word))
			return config_fault(c, key, why, "\"%.*s\" is not a name in ASCII", BYTES_FMT(word));
		if (i == max)
			return config_fault(c, key, why, "at most %zu names are allowed here", max);
	}
	return true;
}

bool public_site_check_config(const struct config *c, struct fault *why)
{
	struct public_site site;
	struct bytes word;

	for (size_t i = 0; config_word(c, "public_ports", i, &word); i++) {
		if (!override_port(&site, word))
			return config_fault(c, "public_ports", why,
			                    "\"%.*s\" is not SERVICE=PORT; the services are imap, imaps, pop3, pop3s, "
			                    "submission, submissions, sieve, http and https",
			                    BYTES_FMT(word));
	}
	for (size_t i = 0; config_word(c, "service_address", i, &word); i++) {
		if (!public_host_is_address(word))
			return config_fault(c, "service_address", why, "\"%.*s\" is not an IP address",
			                    BYTES_FMT(word));
	}
	if (!check_host_key(c, "mx_name", why) || !check_host_key(c, "site_domain", why))
		return false;
	if (!check_names_key(c, "former_mx_hosts", PUBLIC_MAX_FORMER_MX_HOSTS, why))
		return false;
	return check_host_key(c, "public_name", why) && check_host_key(c, "submission_server", why) &&
	       check_names_key(c, "mx_hosts", PUBLIC_MAX_MX_HOSTS, why) &&
	       check_names_key(c, "spf_include", MAX_SPF_INCLUDES, why);
}

void public_site_json(const struct public_site *site, struct buffer *to)
{
	json_key(to, "public");
	buffer_add_u8(to, '{');
	json_key_string(to, "name", site->name);
	json_key_string(to, "submission_server", site->submission_server);
	json_key_string(to, "mx_hosts", site->mx_hosts);
	if (site->former_mx_hosts.n > 0)
		json_key_string(to, "former_mx_hosts", site->former_mx_hosts);
	if (site->service_address.n > 0)
		json_key_string(to, "service_address", site->service_address);
	json_key_string(to, "spf_include", site->spf_includes);
	json_key_string(to, "mta_sts", site->mta_sts);
	json_key_bool(to, "signer", site->has_signer);
	for (size_t i = 0; i < PUBLIC_SERVICE_COUNT; i++)
		json_key_u64(to, public_services[i].name, site->ports[i]);
	json_key_bool(to, "caldav", site->has_caldav);
	json_key_bool(to, "carddav", site->has_carddav);
	buffer_add_u8(to, '}');
}

const char *public_site_mx_name(const struct config *c)
{
	const char *name = config_string(c, "mx_name");

	if (name == NULL)
		name = config_string(c, "advertised_host");
	if (name != NULL && words_have(config_words(c, "mx_hosts"), bytes_of(name)))
		return name;
	return config_string(c, "public_name");
}

void public_site_add_origin(const struct public_site *site, struct buffer *to)
{
	const bool is_tls = site->ports[PUBLIC_HTTPS] != 0 || site->ports[PUBLIC_HTTP] == 0;
	const unsigned port = site->ports[is_tls ? PUBLIC_HTTPS : PUBLIC_HTTP];

	buffer_add_str(to, is_tls ? "https://" : "http://");
	buffer_addf(to, bytes_find(site->name, ':') < site->name.n ? "[%.*s]" : "%.*s", BYTES_FMT(site->name));
	if (port != 0 && port != (is_tls ? 443 : 80))
		buffer_addf(to, ":%u", port);
}

struct bytes public_site_host(const struct public_site *site, enum public_service service)
{
	return public_services[service].key == NULL && site->submission_server.n > 0 ? site->submission_server
	                                                                             : site->name;
}

enum public_security public_site_security(const struct public_site *site, enum public_service service)
{
	if (public_services[service].is_tls)
		return PUBLIC_TLS;
	return site->has_certificate || public_services[service].key == NULL ? PUBLIC_STARTTLS : PUBLIC_PLAIN;
}
