/* judge_settings.c - reports the keys on which daemons must agree and do not, and a Postfix that accepts larger
 * messages than Roost (docs/internals/settings-comparison.md). */
#include <string.h>

#include "config_comparison.h"
#include "health_private.h"

#define SETTINGS_GRACE_S 20 /* for an operator to reach the next daemon */
#define MAX_DIFFERING_KEYS 30
#define MAX_NAMED_VALUES 4
#define MAX_NAMED_DAEMONS 6 /* for each value */
#define KEY_NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789_-."

/* The daemons that must agree on a key. */
struct setting_scope {
	const char *roles;                  /* letters, as in `used_by` */
	const struct health_server *server; /* NULL: those of all servers */
	const char *title;
};

struct value_group {
	const char *value, *daemons;
	size_t count;
};

struct key_comparison {
	const struct config_key *key;
	const char *name; /* that of the key, or of a member of its family */
	struct setting_scope scope;
	struct value_group groups[MAX_NAMED_VALUES];
	size_t group_count;
	bool has_more_values;
};

static const json_t *settings_of(const struct health_daemon *d)
{
	return json_object_get(d->page, "settings");
}

static const json_t *login_settings_of(const struct health_daemon *d)
{
	return json_object_get(json_object_get(d->page, "login_process"), "settings");
}

/* Those of a frontend are incomplete without those of its login process. */
static bool has_known_settings(const struct health_daemon *d)
{
	if (settings_of(d) == NULL || d->is_stopping)
		return false;
	if (json_object_get(d->page, "login_process") == NULL)
		return true;
	return json_equal(json_object_get(settings_of(d), "table"), json_object_get(login_settings_of(d), "table"));
}

static bool has_new_settings(const struct health_daemon *d)
{
	if (login_settings_of(d) != NULL && health_number(login_settings_of(d), "age_s") < SETTINGS_GRACE_S)
		return true;
	return settings_of(d) != NULL && health_number(settings_of(d), "age_s") < SETTINGS_GRACE_S;
}

/* A host that has failed to apply the plan, or is overdue, would hide its differences for ever. */
static bool is_site_changing(const struct health *h)
{
	if (health_number(h->plan, "idle_s") >= PLAN_OVERDUE_S)
		return false;
	HEALTH_EACH (host, h->hosts, h->host_count) {
		if (host->is_behind && host->life == HEALTH_UP && host->error[0] == '\0')
			return true;
	}
	return false;
}

/* "" stands for the default. */
static const char *setting_of(const struct health_daemon *d, const char *name)
{
	const char *own = json_get_text(json_object_get(settings_of(d), "values"), name);
	const json_t *login = json_object_get(json_object_get(login_settings_of(d), "values"), name);

	if (!json_is_string(login) || strcmp(own, SETTING_NOT_COMPARED) == 0)
		return own;
	return json_string_value(login);
}

static bool is_in_setting_scope(const struct setting_scope *scope, const struct health_daemon *d)
{
	static const char letters[] = { [HEALTH_MEMBER] = 'B', [HEALTH_FRONTEND] = 'F', [HEALTH_MUPDATE] = 'M' };

	if (strchr(scope->roles, letters[d->role]) == NULL)
		return false;
	if (scope->server != NULL && strcmp(scope->server->name, d->server) != 0)
		return false;
	return has_known_settings(d);
}

/* A daemon of another release may not know a key that it leaves out, or may have another default. */
static bool shares_table_with_setter(const struct health *h, const struct health_daemon *d, const char *name)
{
	const json_t *table = json_object_get(settings_of(d), "table");

	HEALTH_EACH (other, h->daemons, h->daemon_count) {
		if (setting_of(other, name)[0] != '\0' &&
		    json_equal(table, json_object_get(settings_of(other), "table")))
			return true;
	}
	return false;
}

static void add_to_value_group(struct health *h, struct key_comparison *c, const struct health_daemon *d,
                               const char *value)
{
	struct value_group *group = c->groups;

	while (group < c->groups + c->group_count && strcmp(group->value, value) != 0)
		group++;
	if (group == c->groups + MAX_NAMED_VALUES) {
		c->has_more_values = true;
		return;
	}
	if (group == c->groups + c->group_count)
		c->groups[c->group_count++] = (struct value_group){ value, "", 0 };
	if (group->count++ < MAX_NAMED_DAEMONS)
		group->daemons = health_join(h, group->daemons, health_name(h, d));
}

/* Most keys agree, so this is tested before any text is made. */
static bool has_several_values(const struct health *h, const struct key_comparison *c)
{
	const char *first = NULL;
	bool differs = false;

	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		if (!is_in_setting_scope(&c->scope, d))
			continue;
		if (has_new_settings(d))
			return false;
		if (first == NULL)
			first = setting_of(d, c->name);
		if (strcmp(first, setting_of(d, c->name)) != 0)
			differs = true;
	}
	return differs;
}

static void find_value_groups(struct health *h, struct key_comparison *c)
{
	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		const char *value = setting_of(d, c->name);

		if (!is_in_setting_scope(&c->scope, d) || strcmp(value, SETTING_NOT_COMPARED) == 0)
			continue;
		if (value[0] != '\0' || shares_table_with_setter(h, d, c->name))
			add_to_value_group(h, c, d, value);
	}
}

static const char *describe_default(struct health *h, const struct config_key *key)
{
	if (key->preset == NULL || key->preset[0] == '\0')
		return "not set";
	if (key->type == CONFIG_STRING || key->type == CONFIG_WORDS)
		return "the default";
	return health_say(h, "%s (the default)", key->preset);
}

static const char *describe_values(struct health *h, const struct key_comparison *c)
{
	const char *noun = config_key_has(c->key, KEY_COPIED_FILE) ? "content" : "value", *text = "";
	const char *article = "one";

	HEALTH_EACH (group, c->groups, c->group_count) {
		const char *value = group->value, *daemons = group->daemons;

		if (value[0] == '\0')
			value = describe_default(h, c->key);
		if (value[0] == SETTING_DIGEST_MARK[0]) {
			value = health_say(h, "%s %s", article, noun);
			article = "another";
		}
		if (group->count > MAX_NAMED_DAEMONS)
			daemons = health_say(h, "%s and %zu more", daemons, group->count - MAX_NAMED_DAEMONS);
		text = health_say(h, "%s%s%s on %s", text, text[0] != '\0' ? "; " : "", value, daemons);
	}
	return c->has_more_values ? health_say(h, "%s; and further values", text) : text;
}

/* A site of one host has no shared plan. */
static bool is_site_of_setup(const struct health *h)
{
	HEALTH_EACH (f, h->frontends, h->frontend_count) {
		if (json_object_get(f->page, "mail_path") != NULL)
			return true;
	}
	return h->plan != NULL;
}

static const char *advise_agreement(struct health *h, const struct key_comparison *c)
{
	const char *action = config_key_has(c->key, KEY_RESTART) ? "restart" : "reload";
	const char *option = c->scope.server != NULL ? " --server SERVER" : "";

	if (is_site_of_setup(h) && config_key_has(c->key, KEY_ACROSS_ROLES | KEY_OF_SERVER | KEY_FINDS_USERS))
		return health_say(
			h,
			"Run `roost config set %s VALUE%s`, and remove the key from the files in which it was "
			"edited.",
			c->name, option);
	if (!is_site_of_setup(h))
		return health_say(h,
		                  "Give %s the same value in their files, and %s them. If the difference is intended, "
		                  "add the key to differing_keys there.",
		                  c->name, action);
	return health_say(h,
	                  "Run `roost config set %s VALUE%s`, and remove the key from the files in which it was "
	                  "edited. If the difference is intended, set the key with --host.",
	                  c->name, option);
}

static void judge_key_in(struct health *h, const char *name, struct setting_scope scope, const char *subject)
{
	struct key_comparison c = { .key = config_key_of(bytes_of(name)), .name = name, .scope = scope };
	const char *text;

	if (!has_several_values(h, &c))
		return;
	find_value_groups(h, &c);
	if (c.group_count < 2)
		return;
	text = health_say(h, "%s differs between %s: %s", name, scope.title, describe_values(h, &c));
	if (config_key_has(c.key, KEY_FINDS_USERS) && strcmp(scope.roles, "F") == 0)
		text = health_say(h, "%s. Mail for unknown addresses may be deferred", text);
	health_add(h, (struct health_finding){ HEALTH_WARNING, PROBLEM_settings_differ, subject, text,
	                                       advise_agreement(h, &c) });
}

static void judge_key(struct health *h, const char *name)
{
	const struct config_key *key = config_key_of(bytes_of(name));
	static const struct setting_scope roles[] = { { "B", NULL, "the backends" }, { "F", NULL, "the frontends" } };

	if (config_key_has(key, KEY_ACROSS_ROLES)) {
		judge_key_in(h, name, (struct setting_scope){ key->used_by, NULL, "the daemons" }, name);
		return;
	}
	if (config_key_has(key, KEY_OF_SERVER)) {
		HEALTH_EACH (s, h->servers, h->server_count)
			judge_key_in(h, name,
			             (struct setting_scope){ "B", s, health_say(h, "the members of %s", s->name) },
			             health_say(h, "%s/%s", s->name, name));
		return;
	}
	HEALTH_EACH (role, roles, sizeof(roles) / sizeof(roles[0])) {
		if (strstr(key->used_by, role->roles) != NULL)
			judge_key_in(h, name, *role, health_say(h, "%s/%s", role->title + strlen("the "), name));
	}
}

/* The name becomes part of a command line. */
static bool is_comparable_name(const char *name)
{
	return name[strspn(name, KEY_NAME_CHARACTERS)] == '\0' && config_key_is_compared(config_key_of(bytes_of(name)));
}

static void judge_published_keys(struct health *h)
{
	const size_t problems_before = h->problem_count;
	json_t *names = json_object(), *value;
	const char *name;

	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		(void)json_object_update(names, json_object_get(settings_of(d), "values"));
		(void)json_object_update(names, json_object_get(login_settings_of(d), "values"));
	}
	json_object_foreach (names, name, value) {
		if (h->problem_count - problems_before < MAX_DIFFERING_KEYS && is_comparable_name(name))
			judge_key(h, arena_str(&h->arena, bytes_of(name)));
	}
	json_decref(names);
}

/* The other frontend may be down, so that the comparison of the pages has found nothing. */
static void judge_deferring_frontend(struct health *h, const struct health_daemon *f)
{
	const json_t *defers = json_object_get(settings_of(f), "defers");
	const char *key = json_get_text(defers, "key"), *other = json_get_text(defers, "frontend");

	if (defers == NULL)
		return;
	HEALTH_EACH (any, h->frontends, h->frontend_count) {
		if (has_new_settings(any))
			return;
	}
	health_add(
		h,
		(struct health_finding){
			HEALTH_WARNING, PROBLEM_settings_differ, health_say(h, "frontends/%s", key),
			health_say(h, "%s defers mail for unknown addresses, because its %s differs from that of %s",
	                           f->name, key, other),
			"Give both the same value, and restart them and their login processes. If the other runs 0.5.0 or "
			"earlier, upgrade it. A frontend that is down counts for an hour, unless you remove it with "
			"`roost frontend forget`." });
}

static void judge_mta_size_limit(struct health *h, struct health_daemon *f)
{
	const json_t *limits = json_object_get(json_object_get(f->page, "mail_path"), "size_mismatch");
	const int64_t mta = health_number(limits, "mta");
	const char *offer = mta > 0 ? health_say(h, "up to %lld bytes", (long long)mta) : "any size";

	if (limits == NULL || has_new_settings(f))
		return;
	health_blame(h, f, HEALTH_WARNING, PROBLEM_mta_accepts_larger_messages,
	             health_say(h, "Postfix on %s (%s) accepts messages of %s, but Roost bounces those over %lld bytes",
	                        health_host(h, f), f->name, offer, (long long)health_number(limits, "roost")),
	             "Run `roost config set maxmessagesize SIZE`, which also sets Postfix's limit, and remove your own "
	             "message_size_limit from Postfix's settings.");
}

void judge_settings(struct health *h)
{
	if (is_site_changing(h))
		return;
	judge_published_keys(h);
	HEALTH_EACH (f, h->frontends, h->frontend_count) {
		judge_deferring_frontend(h, f);
		judge_mta_size_limit(h, f);
	}
}
