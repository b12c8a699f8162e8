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

/* Mail never leaves from a service address, so even a single host then needs its own name. */
bool setup_has_mx_for_each(const struct setup *s)
{
	for (size_t i = 0; i < s->frontends.count; i++) {
		if (!can_be_mx(s->frontends.at[i]))
			return false;
	}
	return (s->frontends.count > 1 || s->service_address != NULL) && s->frontends.count <= PUBLIC_MAX_MX_HOSTS;
}

const char *setup_mx_name(const struct setup *s, const char *host)
{
	return setup_has_mx_for_each(s) ? host : s->public_names.at[0];
}

const char *setup_mx_setting(struct setup *s)
{
	struct buffer text = { 0 };
	const char *hosts = "";

	for (size_t i = 0; i < s->frontends.count; i++)
		hosts = arena_printf(&s->arena, "%s %s", hosts, setup_bracketed(s, s->frontends.at[i]));
	if (setup_has_mx_for_each(s))
		buffer_addf(&text, "mx_hosts:%s\n", hosts);
	else if (!setup_is_address(s->public_names.at[0]))
		buffer_addf(&text, "mx_hosts: %s\n", s->public_names.at[0]);
	if (s->frontends.count > 1)
		buffer_addf(&text, "acme_peers:%s\n", hosts);
	if (s->service_address != NULL)
		buffer_addf(&text, "service_address: %s\n", s->service_address);
	return arena_adopt_str(&s->arena, &text);
}
