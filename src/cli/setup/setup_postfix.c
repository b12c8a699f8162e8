/* setup_postfix.c - applies the file postfix.settings with postconf, without losing the operator's own settings.
 *
 * A value may be replaced if it is Postfix's or Debian's default, or if setup has written it. The file .setup/postfix
 * records what setup offered last time, so a value that the operator has changed since then is kept. */
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "clock.h"
#include "file.h"
#include "postfix_defaults.h"
#include "postfix_names.h"
#include "program_settings.h"
#include "site_settings.h"
#include "site_setup.h"
#include "words.h"

#define POSTFIX_SETTINGS_MAX 200
#define OWN_WORDS " ... "
#define DEBIAN_RELAY_RESTRICTIONS "permit_mynetworks permit_sasl_authenticated defer_unauth_destination"

struct postfix_setting {
	const char *name, *wanted,
		*present;         /* WANTED is NULL for a setting that an earlier run has made and this one removes */
	const char *first, *last; /* of a list with "...": the parts of WANTED around the operator's words; else NULL */
	char mode;                /* the character before the =, if that is ?, ^ or + */
	bool is_sites;            /* it is among the site's settings, whose lines have := */
	enum setup_action action;
	bool is_correction;   /* from postfix_names.h; it is not recorded, so that no later run removes it */
	const char *merged;   /* WANTED, if any, with the operator's own words; NULL: there are none */
	const char *recorded; /* what the last complete run wanted, or NULL */
};

struct postfix_plan {
	struct postfix_setting at[POSTFIX_SETTINGS_MAX];
	size_t count;
	const char *dir; /* of main.cf */
	bool is_running;
	bool has_clients; /* it already serves this site */
};

/* Each new process of Postfix reads main.cf, but master.cf takes effect only with a reload. A parameter that a replaced
 * service uses therefore keeps its value until then. Otherwise the old service could send unsigned mail. */
enum postfix_step { POSTFIX_PARAMETERS, POSTFIX_SERVICES, POSTFIX_AFTER_RELOAD };

static bool postfix_is_running(struct setup *s)
{
	return setup_run(s, SETUP_ARGS("postfix", "status"), NULL, NULL) != NULL;
}

static bool is_postfix_service(const struct postfix_setting *x)
{
	return strchr(x->name, '/') != NULL;
}

/* X replaces an earlier setting of its name. */
static bool add_postfix_setting(struct postfix_plan *p, struct postfix_setting x, struct fault *why)
{
	size_t i = 0;

	while (i < p->count && strcmp(p->at[i].name, x.name) != 0)
		i++;
	if (i == POSTFIX_SETTINGS_MAX)
		return fault_set(why, FAULT_LIMIT, SETUP_POSTFIX_FILE " has more than %d settings",
		                 POSTFIX_SETTINGS_MAX);
	p->at[i] = x;
	p->count += i == p->count;
	return true;
}

/* What is printed also reaches the journal. */
static const char *shown_postfix_value(const struct postfix_setting *x, const char *value)
{
	return x->is_sites && setting_is_secret_of_program(x->name, value) ? "(secret)" : value;
}

static void split_postfix_list(struct setup *s, struct postfix_setting *x)
{
	const char *gap = strstr(x->wanted, OWN_WORDS);

	if (gap == NULL)
		return;
	x->first = arena_str(&s->arena, bytes_make(x->wanted, (size_t)(gap - x->wanted)));
	x->last = gap + strlen(OWN_WORDS);
	x->wanted = arena_printf(&s->arena, "%s %s", x->first, x->last);
}

static void merge_postfix_list(struct setup *s, struct postfix_setting *x, const char *offered);
static const struct postfix_setting *find_postfix_setting(const struct postfix_plan *p, const char *name);

/* In a list that needs Roost's words, the site's value takes the place of the operator's own words. */
static void combine_with_site_value(struct setup *s, const struct postfix_plan *p, struct postfix_setting *x)
{
	const struct postfix_setting *earlier = find_postfix_setting(p, x->name);
	struct postfix_setting list;

	x->is_sites = true;
	x->mode = '?';
	if (earlier == NULL || (earlier->mode != '^' && earlier->mode != '+'))
		return;
	list = *earlier;
	list.present = x->wanted;
	merge_postfix_list(s, &list, earlier->wanted);
	x->wanted = arena_str(&s->arena, bytes_trim(bytes_of(list.merged)));
	x->mode = earlier->mode;
	x->last = earlier->last;
	if (x->last != NULL)
		x->first = arena_str(&s->arena, bytes_trim(bytes_make(x->wanted, strlen(x->wanted) - strlen(x->last))));
}

static bool read_postfix_setting(struct setup *s, struct postfix_plan *p, struct bytes line, struct fault *why)
{
	struct postfix_setting x = { 0 };
	size_t colon, equals;

	while (bytes_starts(line, BYTES_LIT("with ")) && (colon = bytes_find(line, ':')) < line.n) {
		const char *needed = arena_str(&s->arena,
		                               bytes_trim(bytes_from(bytes_sub(line, 0, colon), strlen("with "))));

		if (needed[0] == '/' ? access(needed, F_OK) != 0 : setup_find_program(s, needed) == NULL)
			return true;
		line = bytes_trim(bytes_from(line, colon + 1));
	}
	if ((equals = bytes_find(line, '=')) == line.n || !ascii_is_alnum(line.p[0]))
		return fault_set(why, FAULT_CLIENT, SETUP_POSTFIX_FILE ": \"%.60s\" is not NAME = VALUE",
		                 arena_str(&s->arena, line));
	x.mode = strchr("?^+:", line.p[equals - 1]) != NULL ? (char)line.p[equals - 1] : '\0';
	x.name = arena_str(&s->arena, bytes_trim(bytes_sub(line, 0, equals - (x.mode != '\0'))));
	x.wanted = arena_str(&s->arena, bytes_trim(bytes_from(line, equals + 1)));
	if (x.mode == '^')
		split_postfix_list(s, &x);
	if (x.mode == ':')
		combine_with_site_value(s, p, &x);
	return add_postfix_setting(p, x, why);
}

static bool read_postfix_settings(struct setup *s, struct postfix_plan *p, struct bytes settings, struct fault *why)
{
	char *rest = arena_str(&s->arena, settings);
	const char *joined = NULL;

	for (const char *text; (text = strsep(&rest, "\n")) != NULL;) {
		const struct bytes line = bytes_trim(bytes_of(text));

		if (line.n == 0 || line.p[0] == '#')
			continue;
		if (joined != NULL && (text[0] == ' ' || text[0] == '\t')) {
			joined = arena_printf(&s->arena, "%s %.*s", joined, BYTES_FMT(line));
			continue;
		}
		if (joined != NULL && !read_postfix_setting(s, p, bytes_of(joined), why))
			return false;
		joined = arena_str(&s->arena, line);
	}
	return joined == NULL || read_postfix_setting(s, p, bytes_of(joined), why);
}

static bool is_debian_default(struct setup *s, const struct postfix_setting *x)
{
	/* Once setup has written a stricter level for a smarthost, this one is the operator's choice. */
	if (strcmp(x->name, "smtp_tls_security_level") == 0)
		return x->recorded == NULL && strcmp(x->present, "may") == 0;
	return postfix_values_equal(s, x->present, DEBIAN_RELAY_RESTRICTIONS) || strstr(x->present, "snakeoil") != NULL;
}

/* TEXT without the first occurrence of PART, which may be NULL. */
static const char *without_part(struct setup *s, const char *text, const char *part)
{
	const char *at = part != NULL && part[0] != '\0' ? strstr(text, part) : NULL;

	return at == NULL ? text : arena_printf(&s->arena, "%.*s%s", (int)(at - text), text, at + strlen(part));
}

/* The manual of 0.3.0 suggested adding Rspamd by hand, and it must not run twice. */
static void merge_postfix_list(struct setup *s, struct postfix_setting *x, const char *offered)
{
	const char *own = without_part(s, without_part(s, without_part(s, x->present, offered), "inet:localhost:11332"),
	                               "inet:127.0.0.1:11332");

	own = without_part(s, without_part(s, own, x->first), x->last);
	own = arena_str(&s->arena, bytes_trim(bytes_of(own + strspn(own, ", "))));
	if (x->last != NULL) {
		x->merged = arena_printf(&s->arena, "%s %s%s%s", x->first, own, own[0] != '\0' ? " " : "", x->last);
		return;
	}
	x->merged = arena_printf(&s->arena, "%s %s", x->mode == '^' ? x->wanted : own,
	                         x->mode == '^' ? own : x->wanted);
}

/* A list into which an earlier run has merged OFFERED keeps the operator's own words. */
static enum setup_action retire_postfix_setting(struct setup *s, struct postfix_setting *x, const char *preset,
                                                const char *offered)
{
	const struct bytes present = bytes_of(x->present);
	const char *first = arena_printf(&s->arena, "%s ", offered), *last = arena_printf(&s->arena, " %s", offered);

	if (postfix_values_equal(s, x->present, offered)) {
		x->merged = postfix_installers_value(s, x->name);
		return postfix_values_equal(s, x->present, x->merged != NULL ? x->merged : preset) ? SETUP_SAME
		                                                                                   : SETUP_UPDATE;
	}
	if (is_postfix_service(x))
		return SETUP_SAME;
	if (bytes_starts(present, bytes_of(first)))
		x->merged = x->present + strlen(first);
	else if (bytes_ends(present, bytes_of(last)))
		x->merged = arena_str(&s->arena, bytes_sub(present, 0, present.n - strlen(last)));
	return x->merged != NULL ? SETUP_UPDATE : SETUP_SAME;
}

static enum setup_action choose_postfix_action(struct setup *s, struct postfix_setting *x, const char *preset,
                                               const char *offered)
{
	if (x->wanted == NULL)
		return offered != NULL ? retire_postfix_setting(s, x, preset, offered) : SETUP_SAME;
	if (postfix_values_equal(s, x->present, x->wanted))
		return SETUP_SAME;
	if (x->is_sites && x->present != NULL && postfix_value_is_installers(s, x->name, x->present))
		return SETUP_UPDATE;
	if (x->present == NULL || postfix_values_equal(s, x->present, preset) ||
	    postfix_values_equal(s, x->present, offered) || is_debian_default(s, x))
		return x->present == NULL ? SETUP_NEW : SETUP_UPDATE;
	if (x->mode != '^' && x->mode != '+')
		return x->mode == '?' || postfix_values_equal(s, offered, x->wanted) ? SETUP_EDITED
		                                                                     : SETUP_BOTH_CHANGED;
	if (x->last != NULL
	            ? strstr(x->present, x->first) != NULL && bytes_ends(bytes_of(x->present), bytes_of(x->last))
	            : strstr(x->present, x->wanted) != NULL)
		return SETUP_SAME;
	merge_postfix_list(s, x, offered);
	return SETUP_UPDATE;
}

static const struct postfix_setting *find_postfix_setting(const struct postfix_plan *p, const char *name)
{
	for (size_t i = 0; i < p->count; i++) {
		if (strcmp(p->at[i].name, name) == 0)
			return &p->at[i];
	}
	return NULL;
}

/* The host's names and aliases stay, because only the run that corrects them has them in its plan. */
static bool add_retired_settings(struct setup *s, struct postfix_plan *p, struct bytes record, struct fault *why)
{
	char *rest = arena_str(&s->arena, record);

	for (const char *line; (line = strsep(&rest, "\n")) != NULL;) {
		const char *name = arena_str(&s->arena, bytes_make(line, strcspn(line, " ")));

		if (name[0] != '\0' && find_postfix_setting(p, name) == NULL &&
		    !words_have(BYTES_LIT("myhostname mydestination alias_maps"), bytes_of(name)) &&
		    !add_postfix_setting(p, (struct postfix_setting){ .name = name }, why))
			return false;
	}
	return true;
}

static bool compare_with_postfix(struct setup *s, struct postfix_plan *p, struct fault *why)
{
	const char *own = setup_run(s, SETUP_ARGS("postconf", "-n"), NULL, why), *presets;
	struct bytes record = BYTES_NONE, main_cf;

	if (own == NULL || (presets = setup_run(s, SETUP_ARGS("postconf", "-d"), NULL, why)) == NULL ||
	    !setup_read(s, arena_printf(&s->arena, "%s/main.cf", p->dir), &main_cf, why))
		return false;
	/* postconf omits a parameter of our own to which no setting refers, so the file's lines follow its list. */
	own = arena_printf(&s->arena, "%s\n%.*s", own, BYTES_FMT(main_cf));
	/* A restore brings the record back, but a Postfix without this setting is not the one that it describes. */
	if (postfix_listed_value(s, own, "virtual_transport") != NULL)
		(void)setup_read(s, POSTFIX_RECORD, &record, NULL);
	p->has_clients = p->is_running && record.n > 0;
	if (!add_retired_settings(s, p, record, why))
		return false;
	for (struct postfix_setting *x = p->at; x < p->at + p->count; x++) {
		const char *preset = postfix_listed_value(s, presets, x->name);

		if (!is_postfix_service(x))
			x->present = postfix_listed_value(s, own, x->name) != NULL
			                     ? postfix_listed_value(s, own, x->name)
			                     : preset;
		else if ((x->present = setup_run(s, SETUP_ARGS("postconf", "-M", x->name), NULL, why)) == NULL)
			return false;
		else if (x->present[0] == '\0')
			x->present = NULL;
		x->recorded = postfix_listed_value(s, arena_str(&s->arena, record), x->name);
		x->action = choose_postfix_action(s, x, preset, x->recorded);
	}
	return true;
}

static bool add_postfix_names(struct setup *s, struct postfix_plan *p, const struct config *frontend, struct fault *why)
{
	struct postfix_corrections corrections;

	if (!postfix_names_examine(s, frontend, &corrections, why))
		return false;
	for (const struct postfix_correction *c = corrections.at; c < corrections.at + corrections.count; c++) {
		const struct postfix_setting x = { .name = c->name,
			                           .wanted = c->wanted,
			                           .present = c->present,
			                           .action = SETUP_UPDATE,
			                           .is_correction = true };

		if (strcmp(c->name, "myorigin") == 0 && find_postfix_setting(p, c->name) != NULL)
			continue; /* the operator has a setting for it */
		if (!add_postfix_setting(p, x, why))
			return false;
	}
	return true;
}

static bool check_postfix_conflicts(const struct setup *s, const struct postfix_plan *p, struct fault *why)
{
	size_t count = 0;

	for (const struct postfix_setting *x = p->at;
	     s->conflict == SETUP_REFUSE && !s->is_dry_run && x < p->at + p->count; x++) {
		if (x->action != SETUP_BOTH_CHANGED)
			continue;
		(void)printf("Postfix has  %s = %s\nRoost needs  %s = %s\n", x->name, x->present, x->name, x->wanted);
		count++;
	}
	return count == 0 || fault_set(why, FAULT_CLIENT,
	                               "Postfix has %zu setting%s of your own that would be lost, so nothing was "
	                               "installed; add --replace to change them, or --keep to merge them yourself",
	                               count, count == 1 ? "" : "s");
}

static bool postfix_setting_changes(const struct setup *s, const struct postfix_setting *x)
{
	return setup_file_changes(s, &(struct setup_file){ .action = x->action });
}

/* Whether a LINE of master.cf asks for a signature, but does not tell the filter that its mail is outgoing. */
static bool lacks_daemon_name(const char *line)
{
	return strstr(line, "outgoing_milters") != NULL && strstr(line, "milter_macro_daemon_name") == NULL;
}

/* OpenDKIM needed no daemon name, so a service that the operator has edited or copied may have none. */
static bool check_own_sending_services(struct setup *s, const struct postfix_plan *p, struct fault *why)
{
	const struct postfix_setting *filter = find_postfix_setting(p, "milter_macro_daemon_name");
	const char *services, *commands = "";
	char *rest;

	if (filter == NULL || filter->wanted == NULL)
		return true;
	if ((services = setup_run(s, SETUP_ARGS("postconf", "-M", "*/inet"), NULL, why)) == NULL)
		return false;
	rest = arena_str(&s->arena, bytes_of(services));
	for (const char *line; (line = strsep(&rest, "\n")) != NULL;) {
		const char *name = arena_printf(&s->arena, "%.*s/inet", (int)strcspn(line, " "), line);
		const struct postfix_setting *planned = find_postfix_setting(p, name);

		if (!lacks_daemon_name(line) || (planned != NULL && postfix_setting_changes(s, planned)))
			continue;
		/* The service for Sieve needs more than the name. */
		if (planned != NULL && planned->wanted != NULL && strstr(planned->wanted, "=roost-site") != NULL)
			commands =
				arena_printf(&s->arena,
			                     "%s    # add --replace, or give %s its definition from postfix.settings\n",
			                     commands, name);
		else
			commands = arena_printf(&s->arena,
			                        "%s    postconf -P '%s/milter_macro_daemon_name=roost-submission'\n",
			                        commands, name);
	}
	if (commands[0] == '\0')
		return true;
	(void)printf("Rspamd would treat mail from your own services of Postfix as incoming, and not sign it. "
	             "If their clients log in, run:\n%s    postfix reload\n",
	             commands);
	return s->is_dry_run ||
	       fault_set(why, FAULT_CLIENT,
	                 "your services of Postfix would send unsigned mail, so nothing was installed; "
	                 "change them, and repeat this command (see reference/setup.md)");
}

/* The address of a service of master.cf, or NULL if it does not listen at a known TCP port. */
static const char *postfix_service_address(struct setup *s, const struct postfix_setting *x)
{
	const char *name = arena_str(&s->arena, bytes_make(x->name, strcspn(x->name, "/")));
	const struct servent *known = getservbyname(name, "tcp");

	if (!bytes_ends(bytes_of(x->name), BYTES_LIT("/inet")))
		return NULL;
	if (known != NULL)
		return arena_printf(&s->arena, "*:%u", ntohs((uint16_t)known->s_port));
	if (strchr(name, ':') != NULL)
		return name;
	return ascii_is_digit((uint8_t)name[0]) ? arena_printf(&s->arena, "*:%s", name) : NULL;
}

static bool check_postfix_ports(struct setup *s, const struct postfix_plan *p, struct fault *why)
{
	bool ok = p->is_running || setup_port_is_free("*:25", why);

	for (const struct postfix_setting *x = p->at; ok && x < p->at + p->count; x++) {
		const char *address = x->wanted != NULL ? postfix_service_address(s, x) : NULL;

		ok = address == NULL || (p->is_running && x->present != NULL) || setup_port_is_free(address, why);
	}
	return ok || fault_context(why, "a port for Postfix");
}

struct postfix_plan *setup_postfix_plan(struct setup *s, struct bytes settings, const struct config *frontend,
                                        struct fault *why)
{
	struct postfix_plan *p = arena_zalloc(&s->arena, sizeof(*p));

	if (!read_postfix_settings(s, p, settings, why) ||
	    (p->dir = setup_run(s, SETUP_ARGS("postconf", "-h", "config_directory"), NULL, why)) == NULL)
		return NULL;
	p->is_running = postfix_is_running(s);
	if (!compare_with_postfix(s, p, why) || !add_postfix_names(s, p, frontend, why) ||
	    !check_postfix_conflicts(s, p, why) || !check_own_sending_services(s, p, why) ||
	    !check_postfix_ports(s, p, why))
		return NULL;
	return p;
}

static bool save_postfix_file(struct setup *s, const struct postfix_plan *p, const char *name, struct fault *why)
{
	const char *path = arena_printf(&s->arena, "%s/%s", p->dir, name);
	const char *first = arena_printf(&s->arena, "%s.before-roost", path), *copy = first;
	struct bytes content;

	for (unsigned i = 2; setup_exists(copy); i++)
		copy = arena_printf(&s->arena, "%s%u", first, i);
	if (!setup_read(s, path, &content, why) || !file_replace(copy, content, 0600, why))
		return false;
	(void)printf("%s: saved as %s, and changed:\n", path, copy);
	return true;
}

static const char *new_postfix_value(const struct postfix_setting *x)
{
	return x->merged != NULL ? x->merged : x->wanted;
}

/* The earlier definition of the service X that Postfix may still use, or NULL. An interrupted run may have changed
 * master.cf without a reload. */
static const char *replaced_postfix_service(struct setup *s, const struct postfix_setting *x)
{
	if (!is_postfix_service(x))
		return NULL;
	if (postfix_setting_changes(s, x))
		return x->present;
	return postfix_values_equal(s, x->recorded, x->wanted) ? NULL : x->recorded;
}

static enum postfix_step postfix_step_of(struct setup *s, const struct postfix_plan *p, const struct postfix_setting *x)
{
	const char *reference = arena_printf(&s->arena, "$%s", x->name);

	if (is_postfix_service(x))
		return POSTFIX_SERVICES;
	if (!p->has_clients || x->present == NULL)
		return POSTFIX_PARAMETERS;
	for (const struct postfix_setting *service = p->at; service < p->at + p->count; service++) {
		const char *replaced = replaced_postfix_service(s, service);

		if (replaced != NULL && strstr(replaced, reference) != NULL)
			return POSTFIX_AFTER_RELOAD;
	}
	return POSTFIX_PARAMETERS;
}

/* Change master.cf or main.cf, with one call of postconf that sets and one that removes. */
static bool edit_postfix_file(struct setup *s, const struct postfix_plan *p, enum postfix_step step, struct fault *why)
{
	const bool is_master = step == POSTFIX_SERVICES;
	const char *setting[POSTFIX_SETTINGS_MAX + 3] = { "postconf", is_master ? "-Me" : "-e" };
	const char *removing[POSTFIX_SETTINGS_MAX + 3] = { "postconf", is_master ? "-MX" : "-X" }, *report = "";
	size_t set = 2, removed = 2;

	for (const struct postfix_setting *x = p->at; x < p->at + p->count; x++) {
		if (postfix_step_of(s, p, x) != step || !postfix_setting_changes(s, x))
			continue;
		if (new_postfix_value(x) == NULL) {
			removing[removed++] = x->name;
			report = arena_printf(&s->arena, "%s    removed %s\n", report, x->name);
			continue;
		}
		setting[set++] = arena_printf(&s->arena, "%s=%s", x->name, new_postfix_value(x));
		report = is_master ? arena_printf(&s->arena, "%s    %s the service %s\n", report,
		                                  x->present == NULL ? "added" : "replaced", x->name)
		                   : arena_printf(&s->arena, "%s    %s = %s\n", report, x->name,
		                                  shown_postfix_value(x, new_postfix_value(x)));
	}
	if (report[0] == '\0')
		return true;
	if (!save_postfix_file(s, p, is_master ? "master.cf" : "main.cf", why) ||
	    (set > 2 && setup_run(s, setting, NULL, why) == NULL) ||
	    (removed > 2 && setup_run(s, removing, NULL, why) == NULL))
		return false;
	(void)fputs(report, stdout);
	return true;
}

void setup_postfix_preview(const struct setup *s, const struct postfix_plan *p)
{
	for (const struct postfix_setting *x = p->at; x < p->at + p->count; x++) {
		if (x->action == SETUP_SAME)
			continue;
		(void)printf("Postfix, %s: %s\n", x->name,
		             x->action == SETUP_EDITED         ? "your value stays"
		             : x->action == SETUP_BOTH_CHANGED ? site_preview_conflict(s)
		             : new_postfix_value(x) == NULL    ? "removed"
		                                               : "changed");
		if (x->action != SETUP_EDITED && x->present != NULL && x->present[0] != '\0')
			(void)printf("    - %s\n", shown_postfix_value(x, x->present));
		if (x->action != SETUP_EDITED && new_postfix_value(x) != NULL)
			(void)printf("    + %s\n", shown_postfix_value(x, new_postfix_value(x)));
	}
}

static bool record_postfix_settings(struct setup *s, const struct postfix_plan *p, struct fault *why)
{
	const char *record = "";

	for (const struct postfix_setting *x = p->at; x < p->at + p->count; x++) {
		if (x->wanted == NULL || x->is_correction)
			continue;
		record = arena_printf(&s->arena, "%s%s = %s\n", record, x->name, x->wanted);
		if (x->action != SETUP_SAME && !postfix_setting_changes(s, x))
			(void)printf("Postfix: kept your %s, instead of %s\n", x->name,
			             shown_postfix_value(x, x->wanted));
	}
	return file_replace(POSTFIX_RECORD, bytes_of(record), 0600, why);
}

/* A reload keeps the present connections, but cannot change the interfaces. The mark outlasts an interruption. */
static bool mark_changed_interfaces(struct setup *s, const struct postfix_plan *p, struct fault *why)
{
	for (const struct postfix_setting *x = p->at; x < p->at + p->count; x++) {
		if (bytes_starts(bytes_of(x->name), BYTES_LIT("inet_")) && postfix_setting_changes(s, x))
			return setup_unit_mark(s, "postfix", why);
	}
	return true;
}

/* On Debian 12, systemctl succeeds even if Postfix fails. */
static bool await_postfix(struct setup *s, struct fault *why)
{
	const uint64_t end = clock_mono_ms() + s->wait_s * 1000;

	while (!setup_answers(SETUP_SIEVE_SMTP, "220") && !setup_unit_stays_stopped(s, "postfix")) {
		if (!program_settings_check_log(s, why))
			return false;
		if (!setup_pause_until(end))
			return fault_set(why, FAULT_OPERATOR,
			                 "Postfix does not answer at " SETUP_SIEVE_SMTP
			                 "; see `postfix check` and `journalctl -u 'postfix*'`");
	}
	return true;
}

/* After a boot, Postfix may have started since the plan was made. A restart would then drop its clients. */
static bool reload_postfix(struct setup *s, struct fault *why)
{
	const char *action = postfix_is_running(s) && !setup_unit_is_marked(s, "postfix") ? "reload-or-restart"
	                                                                                  : "restart";

	/* A new host has it masked until now, because with Debian's settings it would reject the site's mail. */
	return setup_run(s, SETUP_ARGS("systemctl", "unmask", "postfix"), NULL, why) != NULL &&
	       setup_unit_refresh(s, action, "postfix", why) && setup_unit_unmark(s, "postfix", why) &&
	       await_postfix(s, why);
}

static bool edit_postfix_after_reload(struct setup *s, const struct postfix_plan *p, struct fault *why)
{
	for (const struct postfix_setting *x = p->at; x < p->at + p->count; x++) {
		if (postfix_setting_changes(s, x) && postfix_step_of(s, p, x) == POSTFIX_AFTER_RELOAD)
			return reload_postfix(s, why) && edit_postfix_file(s, p, POSTFIX_AFTER_RELOAD, why);
	}
	return true;
}

static bool build_site_tables(struct setup *s, const struct postfix_plan *p, struct fault *why)
{
	for (const struct postfix_setting *x = p->at; x < p->at + p->count; x++) {
		if (x->is_sites && !program_settings_build_tables(s, x->name, x->wanted, why))
			return false;
	}
	return true;
}

static bool check_site_parameters(struct setup *s, const struct postfix_plan *p, struct fault *why)
{
	for (const struct postfix_setting *x = p->at; x < p->at + p->count; x++) {
		if (x->is_sites && !is_postfix_service(x) && postfix_setting_changes(s, x) &&
		    !program_settings_check_used(s, x->name, why))
			return false;
	}
	return true;
}

bool setup_postfix_apply(struct setup *s, const struct postfix_plan *p, struct fault *why)
{
	if (!build_site_tables(s, p, why) || !mark_changed_interfaces(s, p, why) ||
	    !edit_postfix_file(s, p, POSTFIX_PARAMETERS, why) || !edit_postfix_file(s, p, POSTFIX_SERVICES, why) ||
	    !site_resolver_apply(s, p->has_clients, why) || !edit_postfix_after_reload(s, p, why) ||
	    !record_postfix_settings(s, p, why) || !check_site_parameters(s, p, why) || !reload_postfix(s, why))
		return false;
	setup_unit_print_state(s, "postfix");
	return true;
}
