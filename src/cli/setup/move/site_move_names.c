/* site_move_names.c - chooses the names that a site has in another domain. A name keeps its first labels, and one
 * outside the site's earlier domains stays. The hosts also keep the names by which they know each other, because etcd
 * cannot change them. */
#include <string.h>

#include "public_site.h"
#include "setup_mx.h"
#include "site_hosts.h"
#include "site_move.h"
#include "site_settings.h"
#include "words.h"

static const char *moved_name(struct setup *s, const char *name, const char *domain)
{
	const char *const earlier[] = { setup_site_domain(s), s->domain };

	for (size_t i = 0; i < sizeof(earlier) / sizeof(earlier[0]); i++) {
		if (setup_name_is_in(name, earlier[i], domain))
			return arena_printf(&s->arena, "%.*s%s", (int)(strlen(name) - strlen(earlier[i])), name,
			                    domain);
	}
	return name;
}

static bool choose_public_name(struct setup *s, const struct site_move_request *r, struct site_move_target *t,
                               struct fault *why)
{
	const char *name = r->public_name != NULL ? r->public_name : moved_name(s, s->public_names.at[0], t->domain);

	t->public_name = setup_plan_host(s, bytes_of(name), why);
	if (t->public_name == NULL)
		return fault_context(why, "the public name");
	if (r->public_name != NULL && setup_is_address(t->public_name))
		return fault_set(why, FAULT_CLIENT, "--public-name needs a name, not an address");
	if (r->public_name != NULL && strcmp(moved_name(s, t->public_name, t->domain), t->public_name) != 0)
		return fault_set(why, FAULT_CLIENT, "%s is in the domain that the site leaves", t->public_name);
	return true;
}

static bool check_outside_name(struct setup *s, const struct site_move_target *t, size_t place, struct fault *why)
{
	const char *host = s->hosts.at[place], *name = t->outside_names[place];
	const bool is_new_pair = strcmp(name, host) != 0 || strcmp(t->public_name, s->public_names.at[0]) != 0;

	if (strcmp(name, host) != 0 && !setup_is_name(name))
		return fault_set(why, FAULT_LIMIT, "the new name of %s would be too long", host);
	if (is_new_pair && setup_has_mx_for_each(s) && strcmp(name, t->public_name) == 0)
		return fault_set(
			why, FAULT_CLIENT,
			"%s would be both the name for clients and a host's; choose another with --public-name", name);
	for (size_t i = 0; i < place; i++) {
		if (strcmp(t->outside_names[i], name) == 0)
			return fault_set(why, FAULT_CLIENT,
			                 "%s and %s would both be named %s; give one another name (see lost-host.md)",
			                 s->hosts.at[i], host, name);
	}
	return true;
}

static const char *with_word(struct setup *s, const char *words, struct bytes word)
{
	if (words_have(bytes_of(words), word))
		return words;
	return arena_printf(&s->arena, "%s%s%.*s", words, words[0] != '\0' ? " " : "", BYTES_FMT(word));
}

static void choose_mx_names(struct setup *s, struct site_move_target *t)
{
	t->mx_names = "";
	if (!setup_has_mx_for_each(s)) {
		t->mx_names = setup_is_address(t->public_name) ? "" : t->public_name;
		return;
	}
	for (size_t i = 0; i < s->hosts.count; i++) {
		if (setup_list_has(&s->frontends, s->hosts.at[i]))
			t->mx_names = with_word(s, t->mx_names, bytes_of(t->outside_names[i]));
	}
}

/* The public name counts, because it stays the MX of a site that has grown until the DNS is changed. */
static bool choose_former_names(struct setup *s, struct site_move_target *t, struct fault *why)
{
	const char *present = arena_printf(&s->arena, "%s %s", setup_mx_names(s), s->public_names.at[0]);
	const char *former = site_settings_value(s, "former_mx_hosts");
	struct bytes name;
	size_t count = 0;

	t->former_names = former != NULL ? former : "";
	for (struct bytes rest = bytes_of(present); words_next(&rest, &name);) {
		if (public_host_is_address(name) || bytes_equal_str(name, t->public_name))
			continue;
		if (!words_have(bytes_of(t->mx_names), name))
			t->former_names = with_word(s, t->former_names, name);
	}
	for (struct bytes rest = bytes_of(t->former_names); words_next(&rest, &name);)
		count++;
	if (count > PUBLIC_MAX_FORMER_MX_HOSTS)
		return fault_set(why, FAULT_LIMIT, "the site can keep %d earlier names; remove some with --drop first",
		                 PUBLIC_MAX_FORMER_MX_HOSTS);
	return true;
}

bool site_move_choose_names(struct setup *s, const struct site_move_request *r, struct site_move_target *t_r,
                            struct fault *why)
{
	t_r->domain = setup_mail_domain(s, r->domain, why);
	if (t_r->domain == NULL)
		return false;
	if (!choose_public_name(s, r, t_r, why))
		return false;
	for (size_t i = 0; i < s->hosts.count; i++) {
		t_r->outside_names[i] = moved_name(s, setup_outside_name(s, s->hosts.at[i]), t_r->domain);
		if (!check_outside_name(s, t_r, i, why))
			return false;
	}
	choose_mx_names(s, t_r);
	return choose_former_names(s, t_r, why);
}

bool site_move_is_complete(struct setup *s, const struct site_move_target *t)
{
	for (size_t i = 0; i < s->hosts.count; i++) {
		if (strcmp(setup_outside_name(s, s->hosts.at[i]), t->outside_names[i]) != 0)
			return false;
	}
	return strcmp(s->public_names.at[0], t->public_name) == 0 && strcmp(setup_site_domain(s), t->domain) == 0;
}

void site_move_set_names(struct setup *s, const struct site_move_target *t)
{
	struct setup_list names = { .at = { t->public_name }, .count = 1 };

	for (size_t i = 0; i < s->public_names.count; i++) {
		if (!setup_list_has(&names, s->public_names.at[i]))
			names.at[names.count++] = s->public_names.at[i];
	}
	s->public_names = names;
	for (size_t i = 0; i < s->hosts.count; i++) {
		json_t *row = host_table_row(s, s->hosts.at[i]);

		if (strcmp(t->outside_names[i], s->hosts.at[i]) == 0)
			(void)json_object_del(row, HOST_OUTSIDE_NAME);
		else
			registry_set_text(row, HOST_OUTSIDE_NAME, bytes_of(t->outside_names[i]));
	}
}
