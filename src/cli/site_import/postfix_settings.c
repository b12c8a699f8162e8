/* postfix_settings.c - reads the old site's main.cf, or the output of its postconf, for `roost import-site`. */
#include "postfix_settings.h"

#include <string.h>

#include "address.h"
#include "domain_edit.h"
#include "site_item.h"
#include "subaddress.h"
#include "user_name.h"
#include "words.h"

#define MAX_EXPANDED_SETTINGS 100 /* references that one value may follow */

/* These also decide where mail goes. */
#define UNREAD_SETTINGS \
	"always_bcc canonical_maps luser_relay recipient_bcc_maps recipient_canonical_maps relocated_maps " \
	"sender_bcc_maps transport_maps"

char *postfix_fold(struct arena *a, struct bytes text)
{
	struct buffer lower = { 0 };

	user_name_lower(text, &lower);
	return arena_adopt_str(a, &lower);
}

void postfix_add_local_domain(struct site_import *run, struct bytes domain)
{
	struct local_domain *d;

	if (postfix_local_domain(run, domain) != NULL)
		return;
	d = arena_alloc(run->arena, sizeof(*d));
	*d = (struct local_domain){ .run = run, .name = postfix_fold(run->arena, domain) };
	(void)map_put(run->postfix->local_domains, bytes_of(d->name), d);
}

struct local_domain *postfix_local_domain(const struct site_import *run, struct bytes domain)
{
	struct buffer lower = { 0 };
	struct local_domain *d;

	user_name_lower(domain, &lower);
	d = map_get(run->postfix->local_domains, buffer_bytes(&lower));
	buffer_fini(&lower);
	return d;
}

static void set_postfix_value(struct site_import *run, struct bytes name, struct bytes value)
{
	(void)map_put(run->postfix->values, name, arena_str(run->arena, value));
}

static bool parse_postfix_values(struct site_import *run, struct typed_text *text, struct fault *why)
{
	struct bytes line;

	while (typed_text_entry(text, &line)) {
		const struct bytes name = typed_trim(bytes_sub(line, 0, bytes_find(line, '=')));
		struct buffer value = { 0 };

		if (bytes_find(line, '=') == line.n || name.n == 0 || bytes_find(name, ' ') < name.n) {
			(void)fault_set(why, FAULT_CLIENT, "this is no setting of the form NAME = VALUE");
			return typed_text_fault(text, why);
		}
		buffer_add(&value, bytes_from(line, bytes_find(line, '=') + 1));
		while (virtual_file_continuation(text, &line))
			buffer_add(&value, line);
		set_postfix_value(run, name, typed_trim(buffer_bytes(&value)));
		buffer_fini(&value);
	}
	return true;
}

/* Removes the name of a reference from *REST, which follows a '$'. */
static struct bytes cut_setting_name(struct bytes *rest)
{
	struct bytes name = *rest;

	if (bytes_starts(*rest, BYTES_LIT("{")))
		return bytes_from(bytes_cut(rest, '}'), 1);
	if (bytes_starts(*rest, BYTES_LIT("(")))
		return bytes_from(bytes_cut(rest, ')'), 1);
	name.n = 0;
	while (name.n < rest->n && (ascii_is_alnum(rest->p[name.n]) || rest->p[name.n] == '_'))
		name.n++;
	*rest = bytes_from(*rest, name.n);
	return name;
}

static void expand_postfix_value(const struct postfix_settings *s, struct bytes name, unsigned *budget,
                                 struct buffer *to)
{
	struct bytes rest = bytes_of(map_get(s->values, name));

	while (rest.n > 0 && *budget > 0) {
		const bool has_reference = bytes_find(rest, '$') < rest.n;

		buffer_add(to, bytes_cut(&rest, '$'));
		if (has_reference) {
			--*budget;
			expand_postfix_value(s, cut_setting_name(&rest), budget, to);
		}
	}
}

/* A setting that the file lacks is empty. */
static const char *postfix_value(struct site_import *run, struct bytes name)
{
	unsigned budget = MAX_EXPANDED_SETTINGS;
	struct buffer value = { 0 };

	expand_postfix_value(run->postfix, name, &budget, &value);
	return arena_adopt_str(run->arena, &value);
}

static struct virtual_words postfix_list(struct site_import *run, const char *name)
{
	struct virtual_words words = { 0 };

	virtual_file_split(bytes_of(postfix_value(run, bytes_of(name))), run->arena, &words);
	return words;
}

static void set_postfix_default(struct site_import *run, const char *name, struct bytes value)
{
	if (map_get(run->postfix->values, bytes_of(name)) == NULL)
		set_postfix_value(run, bytes_of(name), value);
}

static bool read_postconf(struct site_import *run, struct fault *why)
{
	struct postfix_settings *s = run->postfix;
	struct virtual_words destinations;
	struct typed_text text;
	struct bytes host, origin;

	if (!site_open_file(run, s->path, &text, why) || !parse_postfix_values(run, &text, why))
		return false;
	host = bytes_of(postfix_value(run, BYTES_LIT("myhostname")));
	if (host.n == 0)
		return fault_set(why, FAULT_CLIENT, "%s lacks myhostname; save the complete output of `postconf`",
		                 s->path);
	(void)bytes_cut(&host, '.');
	set_postfix_default(run, "mydomain", host.n > 0 ? host : BYTES_LIT("localdomain"));
	set_postfix_default(run, "myorigin", BYTES_LIT("$myhostname"));
	set_postfix_default(run, "mydestination", BYTES_LIT("$myhostname, localhost.$mydomain, localhost"));
	s->delimiters = postfix_value(run, BYTES_LIT("recipient_delimiter"));
	destinations = postfix_list(run, "mydestination");
	for (size_t i = 0; i < destinations.count; i++) {
		if (strpbrk(destinations.at[i], "/:") == NULL)
			postfix_add_local_domain(run, bytes_of(destinations.at[i]));
	}
	/* Debian names a file of the old host. */
	origin = bytes_of(postfix_value(run, BYTES_LIT("myorigin")));
	s->has_origin = origin.n > 0 && origin.p[0] != '/';
	if (s->has_origin)
		s->origin = postfix_fold(run->arena, origin);
	return true;
}

bool postfix_settings_read(struct site_import *run, struct fault *why)
{
	const struct bytes domain = bytes_of(config_string(run->config, "defaultdomain"));
	const char *name;

	run->postfix = arena_alloc(run->arena, sizeof(*run->postfix));
	*run->postfix = (struct postfix_settings){
		.path = args_text(run->args, "--postconf"),
		.delimiters = config_string(run->config, "recipient_delimiter"),
		.origin = domain.n > 0 ? postfix_fold(run->arena, domain) : "localhost",
		.local_domains = site_map_new(run),
		.values = site_map_new(run),
	};
	postfix_add_local_domain(run, BYTES_LIT("localhost"));
	postfix_add_local_domain(run, BYTES_LIT("localhost.localdomain"));
	postfix_add_local_domain(run, bytes_of(arena_printf(run->arena, "localhost.%s", run->postfix->origin)));
	for (size_t position = 0; (name = args_next(run->args, "--local-domain", &position)) != NULL;) {
		struct bytes checked;

		if (!domain_operand(name, run->arena, &checked, why))
			return fault_context(why, "--local-domain");
		postfix_add_local_domain(run, bytes_of(name));
	}
	return run->postfix->path == NULL || read_postconf(run, why);
}

static bool look_up_local_domain(void *arg, struct registry_txn *t, struct fault *why)
{
	struct local_domain *d = arg;

	d->is_clusters = map_get(d->run->new_domains, bytes_of(d->name)) != NULL ||
	                 address_domain_is_ours(t, d->run->config, bytes_of(d->name));
	return true;
}

bool postfix_settings_look_up(struct site_import *run, struct fault *why)
{
	struct site_list domains = { 0 };

	MAP_EACH (e, run->postfix->local_domains)
		site_list_add(run, &domains, e.value);
	return site_run_for_each(run, look_up_local_domain, &domains, why);
}

static void report_missing_delimiters(struct site_import *run)
{
	const struct postfix_settings *s = run->postfix;
	const char *own = config_string(run->config, "recipient_delimiter");

	for (const char *c = s->delimiters; *c != '\0'; c++) {
		const char *wanted = arena_printf(run->arena, "%s%c", own, *c);

		if (strchr(own, *c) != NULL)
			continue;
		if (!subaddress_check_delimiters(bytes_of(wanted), NULL)) {
			site_decide(
				run, SITE_DIFFERS, s->path, "recipient_delimiter",
				"Roost cannot begin a detail with \"%c\", so addresses such as anna%cshop@ are unknown",
				*c, *c);
			continue;
		}
		site_report(run, SITE_FAILED, s->path, "recipient_delimiter",
		            "addresses such as anna%cshop@ are unknown until you run `roost config set "
		            "recipient_delimiter '%s'`",
		            *c, wanted);
		own = wanted;
	}
}

static void report_unread_tables(struct site_import *run)
{
	const struct virtual_words tables = postfix_list(run, "virtual_alias_maps");
	const struct virtual_words destinations = postfix_list(run, "mydestination");
	const char *path = run->postfix->path;
	struct bytes names = BYTES_LIT(UNREAD_SETTINGS), name;

	while (words_next(&names, &name)) {
		if (postfix_value(run, name)[0] != '\0')
			site_decide(run, SITE_CHECK, path, arena_str(run->arena, name),
			            "it also decides where mail goes, but is neither imported nor compared");
	}
	if (!args_has(run->args, "--sql") && tables.count > run->sources.count)
		site_decide(run, SITE_CHECK, path, "virtual_alias_maps", "it has %zu tables, but --virtual names %zu",
		            tables.count, run->sources.count);
	for (size_t i = 0; i < destinations.count && !args_has(run->args, "--local-domain"); i++) {
		if (strpbrk(destinations.at[i], "/:") != NULL)
			site_decide(run, SITE_CHECK, path, "mydestination",
			            "%s is not read; name its domains with --local-domain", destinations.at[i]);
	}
}

/* Mail for the name of a host is rarely wanted, unless that is also a mail domain such as example.com. */
static bool is_name_of_old_host(struct site_import *run, const char *domain)
{
	if (bytes_starts(bytes_of(domain), BYTES_LIT("localhost")) || strchr(domain, '.') == NULL)
		return true;
	if (strchr(domain, '.') == strrchr(domain, '.'))
		return false;
	return bytes_equal_nocase_str(bytes_of(postfix_value(run, BYTES_LIT("myhostname"))), domain);
}

static void report_missing_destinations(struct site_import *run)
{
	const struct virtual_words destinations = postfix_list(run, "mydestination");

	for (size_t i = 0; i < destinations.count; i++) {
		const struct local_domain *d = postfix_local_domain(run, bytes_of(destinations.at[i]));

		if (d != NULL && !d->is_clusters && !is_name_of_old_host(run, d->name))
			site_decide(run, SITE_DIFFERS, run->postfix->path, "mydestination",
			            "Postfix has received mail for %s, but the cluster has no such domain", d->name);
	}
}

void postfix_settings_report(struct site_import *run)
{
	const char *name;

	for (size_t position = 0; (name = args_next(run->args, "--local-domain", &position)) != NULL;) {
		if (!postfix_local_domain(run, bytes_of(name))->is_used)
			site_decide(run, SITE_CHECK, "", "--local-domain", "no target is in %s", name);
	}
	if (run->postfix->path == NULL)
		return;
	report_missing_delimiters(run);
	report_missing_destinations(run);
	report_unread_tables(run);
}
