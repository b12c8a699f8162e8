/* push_target.c - keeps users' URLs from reaching the site's own network (RFC 8620 section 8.6). */
#include "push_target.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "http_client.h"
#include "words.h"

#define PUSH_SCHEME "https://"

static bool read_push_network(struct bytes word, struct ip_network *network_r, bool *is_allowed_r)
{
	*is_allowed_r = word.p[0] != '!';
	return ip_network_parse(bytes_from(word, *is_allowed_r ? 0 : 1), network_r);
}

bool push_target_allows(struct bytes networks, const struct ip_address *address)
{
	const struct ip_address target = ip_address_behind_nat64(address);
	struct ip_network network;
	struct bytes word;
	bool is_allowed;

	while (words_next(&networks, &word)) {
		if (read_push_network(word, &network, &is_allowed) &&
		    (ip_network_has(&network, address) || ip_network_has(&network, &target)))
			return is_allowed;
	}
	return ip_address_is_public(address);
}

/* False: the host of ORIGIN is a name. */
static bool read_origin_address(const char *origin, struct ip_address *address_r)
{
	const struct bytes rest = bytes_from(bytes_of(origin), sizeof(PUSH_SCHEME) - 1);

	return ip_address_parse(bytes_starts(rest, BYTES_LIT("[")) ? bytes_sub(rest, 1, bytes_find(rest, ']') - 1)
	                                                           : bytes_sub(rest, 0, bytes_find(rest, ':')),
	                        address_r);
}

const char *push_target_check_url(struct bytes networks, struct bytes url)
{
	const char *problem = NULL;
	struct ip_address address;
	struct http_url parsed;
	char *text, *origin;

	if (!bytes_starts(url, BYTES_LIT(PUSH_SCHEME)))
		return "must begin with " PUSH_SCHEME;
	if (url.n > PUSH_MAX_URL)
		return "is longer than 2,048 bytes";
	for (size_t i = 0; i < url.n; i++) {
		if (url.p[i] <= ' ' || url.p[i] > '~')
			return "must be printable ASCII without spaces";
	}
	text = bytes_to_str(url);
	origin = http_url_origin(text);
	if (origin == NULL || !http_url_parse(text, &parsed))
		problem = "is malformed";
	else if (parsed.has_credentials)
		problem = "must not contain a user name or a password";
	else if (read_origin_address(origin, &address) && !push_target_allows(networks, &address))
		problem = "must have a public address";
	free(origin);
	free(text);
	return problem;
}

bool push_target_check_config(const struct config *c, struct fault *why)
{
	const struct bytes contact = bytes_of(config_string(c, "jmap_push_contact"));
	const char *ca_file = config_string(c, "jmap_push_ca_file");
	struct bytes networks = config_words(c, "jmap_push_networks"), word;
	struct ip_network network;
	bool is_allowed;

	while (words_next(&networks, &word)) {
		if (!read_push_network(word, &network, &is_allowed))
			return config_fault(c, "jmap_push_networks", why, "\"%.*s\" is not an address or a network",
			                    BYTES_FMT(word));
	}
	if (ca_file != NULL && faccessat(AT_FDCWD, ca_file, R_OK, AT_EACCESS) != 0)
		return config_fault(c, "jmap_push_ca_file", why, "%s: %s", ca_file, strerror(errno));
	return contact.n == 0 ||
	       (bytes_is_ascii(contact) &&
	        (bytes_starts(contact, BYTES_LIT("mailto:")) || bytes_starts(contact, BYTES_LIT(PUSH_SCHEME)))) ||
	       config_fault(c, "jmap_push_contact", why, "must be a mailto: or https: URL");
}
