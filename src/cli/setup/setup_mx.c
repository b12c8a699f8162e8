/* setup_mx.c - several frontends get an MX each, so that a sender tries the next one when a host is lost. */
#include "setup_mx.h"

#include <string.h>

#include "public_site.h"
#include "words.h"

static bool can_be_mx(const char *host)
{
	const char *top = strrchr(host, '.');

	return top != NULL && !setup_is_address(host) &&
	       !words_have(BYTES_LIT(".local .localdomain .localhost .internal .intern .lan .home .corp .arpa"),
	                   bytes_of(top));
}

static bool has_mx_for_each(const struct setup *s)
{
	for (size_t i = 0; i < s->frontends.count; i++) {
		if (!can_be_mx(s->frontends.at[i]))
			return false;
	}
	return s->frontends.count > 1 && s->frontends.count <= PUBLIC_MAX_MX_HOSTS;
}

const char *setup_mx_name(const struct setup *s, const char *host)
{
	return has_mx_for_each(s) ? host : s->public_names.at[0];
}

const char *setup_mx_setting(struct setup *s)
{
	const char *hosts = "";

	if (!has_mx_for_each(s))
		return setup_is_address(s->public_names.at[0])
		               ? ""
		               : arena_printf(&s->arena, "mx_hosts: %s\n", s->public_names.at[0]);
	for (size_t i = 0; i < s->frontends.count; i++)
		hosts = arena_printf(&s->arena, "%s %s", hosts, s->frontends.at[i]);
	return arena_printf(&s->arena, "mx_hosts:%s\nacme_peers:%s\n", hosts, hosts);
}
