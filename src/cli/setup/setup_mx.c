/* setup_mx.c - several frontends get an MX each, so that a sender tries the next one when a host is lost. */
#include "setup_mx.h"

#include <string.h>

#include "public_site.h"
#include "site_hosts.h"
#include "site_settings.h"
#include "words.h"

const char *setup_site_domain(struct setup *s)
{
	const char *domain = site_settings_value(s, "site_domain");

	return domain != NULL ? domain : s->domain;
}

static bool is_at_or_below(const char *name, const char *domain)
{
	const size_t length = strlen(name), ending = strlen(domain);

	if (length < ending || strcasecmp(name + length - ending, domain) != 0)
		return false;
	return length == ending || name[length - ending - 1] == '.';
}

bool setup_name_is_in(const char *name, const char *domain, const char *other)
{
	if (is_at_or_below(name, other) && is_at_or_below(other, domain))
		return false;
	return is_at_or_below(name, domain);
}

const char *setup_outside_name(const struct setup *s, const char *host)
{
	const json_t *row = json_object_get(json_object_get(s->host_table, "hosts"), host);
	const char *name = json_get_text(row, HOST_OUTSIDE_NAME);

	return name[0] != '\0' ? name : host;
}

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
	return setup_has_mx_for_each(s) ? setup_outside_name(s, host) : s->public_names.at[0];
}

const char *setup_mx_names(struct setup *s)
{
	const char *names = "";

	if (!setup_has_mx_for_each(s))
		return setup_is_address(s->public_names.at[0]) ? "" : s->public_names.at[0];
	for (size_t i = 0; i < s->frontends.count; i++)
		names = arena_printf(&s->arena, "%s%s%s", names, i > 0 ? " " : "",
		                     setup_outside_name(s, s->frontends.at[i]));
	return names;
}

const char *setup_mx_setting(struct setup *s, const char *host)
{
	struct buffer text = { 0 };
	const char *hosts = "", *names = setup_mx_names(s);

	for (size_t i = 0; i < s->frontends.count; i++)
		hosts = arena_printf(&s->arena, "%s %s", hosts, setup_bracketed(s, s->frontends.at[i]));
	if (names[0] != '\0')
		buffer_addf(&text, "mx_hosts: %s\n", names);
	if (setup_has_mx_for_each(s) && strcmp(setup_outside_name(s, host), host) != 0)
		buffer_addf(&text, "mx_name: %s\n", setup_outside_name(s, host));
	if (s->frontends.count > 1)
		buffer_addf(&text, "acme_peers:%s\n", hosts);
	if (s->service_address != NULL)
		buffer_addf(&text, "service_address: %s\n", s->service_address);
	return arena_adopt_str(&s->arena, &text);
}
