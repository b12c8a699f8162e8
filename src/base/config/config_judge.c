/* config_judge.c - what a line means among the others. Plain keys come first. Keys of one service (imap_admins) or of
 * one server (mail1_password) follow: Roost has one value for all, so they must agree with it. */
#include <string.h>

#include "config_private.h"
#include "map.h"
#include "words.h"

#define TYPO_EDITS_MAX 2
/* Looking for the nearest key is slow, and a file with more unknown ones is no configuration. */
#define UNKNOWN_KEYS_MAX 200

struct judging {
	struct arena *a;
	struct map set; /* lines that are settings, by their lower-case name */
	size_t unknown;
};

static struct bytes lower_name(struct judging *j, const char *name)
{
	uint8_t *lower = arena_alloc(j->a, strlen(name) + 1);

	bytes_lower(lower, bytes_of(name));
	return bytes_make(lower, strlen(name));
}

static struct config_line *line_that_sets(struct judging *j, const char *name)
{
	return map_get(&j->set, lower_name(j, name));
}

/* NULL: no line sets it. */
static const char *value_set(struct judging *j, const char *name)
{
	const struct config_line *l = line_that_sets(j, name);

	return l != NULL ? l->value : NULL;
}

static bool has_all_words(struct bytes list, struct bytes wanted)
{
	struct bytes word;

	while (words_next(&wanted, &word)) {
		if (!words_have(list, word))
			return false;
	}
	return true;
}

/* Whether L says what holds without it. */
static bool changes_nothing(struct judging *j, const struct config_line *l)
{
	const struct config_key *key = config_key_of(bytes_of(l->name));
	const struct config_line *other = line_that_sets(j, l->name);
	struct bytes a = bytes_of(l->value), b = bytes_of(other != NULL ? other->value : key->preset);
	uint64_t m, n;
	bool x, y;

	if (key->type == CONFIG_SWITCH)
		return config_parse_switch(a, &x) && config_parse_switch(b, &y) && x == y;
	if (key->type == CONFIG_NUMBER)
		return config_parse_number(a, key, &m) && config_parse_number(b, key, &n) && m == n;
	return key->type == CONFIG_WORDS ? has_all_words(a, b) && has_all_words(b, a) : bytes_equal(a, b);
}

/* L becomes a setting, unless another line has its key. */
static void enter_setting(struct judging *j, struct config_line *l, const char *remedy)
{
	const struct config_line *other = line_that_sets(j, l->name);
	const char *where;

	if (other == NULL) {
		(void)map_put(&j->set, lower_name(j, l->name), l);
		return;
	}
	where = other->number == 0       ? other->path
	        : other->path == l->path ? arena_printf(j->a, "line %u", other->number)
	                                 : arena_printf(j->a, "line %u of %s", other->number, other->path);
	if (bytes_equal_nocase_str(bytes_of(l->written_name), other->written_name))
		config_line_judge(l, CONFIG_REFUSED, arena_printf(j->a, "already set in %s: keep one of them", where));
	else if (changes_nothing(j, l))
		config_line_judge(l, CONFIG_IGNORED, arena_printf(j->a, "%s says the same", where));
	else
		config_line_judge(l, CONFIG_REFUSED,
		                  arena_printf(j->a, "%s gives %s another value: %s", where, l->name, remedy));
}

/* Services have the names that cyrus.conf gives them, by custom the protocol and more: imaps, lmtpunix. */
static bool begins_with_one_of(const char *name, struct bytes protocols)
{
	struct bytes word;

	while (words_next(&protocols, &word)) {
		if (bytes_starts_nocase(bytes_of(name), word))
			return true;
	}
	return false;
}

static bool judge_for_service(struct judging *j, struct config_line *l)
{
	const char *mark = strchr(l->name, '_');
	bool is_absent = begins_with_one_of(l->name, BYTES_LIT("nntp http fud smmap notify idled squatter"));

	if (mark == NULL ||
	    (!is_absent &&
	     !begins_with_one_of(l->name,
	                         BYTES_LIT("imap pop lmtp sieve managesieve timsieved mupdate sync csync ptloader"))))
		return false;
	l->name = mark + 1;
	if (!config_cyrus_translate(j->a, l))
		return false;
	if (is_absent)
		config_line_judge(l, CONFIG_IGNORED, "Roost has no such service");
	if (!config_line_is_setting(l))
		return true;
	l->verdict = CONFIG_TRANSLATED;
	/* A certificate that the other services get, too, gives nobody more rights. */
	if (bytes_starts_nocase(bytes_of(l->name), BYTES_LIT("tls_server_")) && strcmp(l->value, "disabled") != 0)
		enter_setting(j, l, "use one certificate with the names of all services");
	else if (changes_nothing(j, l))
		config_line_judge(l, CONFIG_IGNORED, "all services have this value");
	else if (bytes_equal_nocase_str(bytes_of(l->written_name), "mupdate_admins"))
		config_line_judge(l, CONFIG_REFUSED,
		                  "rights go by role: list these accounts in servers, proxyservers or admins");
	else
		config_line_judge(
			l, CONFIG_REFUSED,
			arena_printf(
				j->a,
				"a daemon has one value for all its services: set %s, or give this service a frontend of its own",
				l->name));
	return true;
}

static bool judge_for_server(struct judging *j, struct config_line *l)
{
	struct bytes name = lower_name(j, l->written_name);

	if (bytes_ends(name, BYTES_LIT("_mechs"))) {
		config_line_judge(l, CONFIG_IGNORED, "Roost chooses among the mechanisms that the server offers");
		return true;
	}
	if (bytes_ends(name, BYTES_LIT("_password")))
		l->name = "proxy_password";
	else if (bytes_ends(name, BYTES_LIT("_authname")))
		l->name = "proxy_authname";
	else
		return false;
	l->verdict = CONFIG_TRANSLATED;
	config_line_clean(j->a, l, config_key_of(bytes_of(l->name)));
	if (config_line_is_setting(l))
		enter_setting(j, l,
		              "Roost has one account for all backends; give it the same name and password on each");
	return true;
}

/* A misspelt key must not pass for a server's. EDITS: from the nearest key; imap1_password is near to ldap_password. */
static bool may_name_server(const char *name, size_t edits)
{
	return !begins_with_one_of(name,
	                           BYTES_LIT("account_ admin_ etcd_ ldap_ mupdate_ oauth_ proxy_ sasl_ smtp_ tls_")) &&
	       (edits > TYPO_EDITS_MAX || begins_with_one_of(name, BYTES_LIT("imap")));
}

static void judge_prefixed(struct judging *j, struct config_line *l)
{
	struct bytes nearest;
	size_t edits;

	if (j->unknown >= UNKNOWN_KEYS_MAX) {
		config_line_judge(l, CONFIG_REFUSED, "is not examined, after so many unknown keys");
		return;
	}
	if (judge_for_service(j, l))
		return;
	nearest = config_nearest_key(bytes_of(l->written_name), &edits);
	if (may_name_server(l->written_name, edits) && judge_for_server(j, l))
		return;
	j->unknown++;
	config_line_judge(l, CONFIG_REFUSED,
	                  arena_printf(j->a, "unknown key \"%.80s\"; the nearest known one is \"%.*s\"",
	                               l->written_name, BYTES_FMT(nearest)));
	l->written_name = NULL;
}

/* In Cyrus a quota for new INBOXes also has them created. */
static void judge_autocreate(struct judging *j)
{
	struct config_line *l = line_that_sets(j, "autocreate_quota"), *more;

	if (l == NULL || !config_line_is_setting(l) || line_that_sets(j, "autocreate") != NULL)
		return;
	if (bytes_equal_nocase_str(bytes_of(l->written_name), "autocreatequota") && strcmp(l->value, "0") != 0) {
		more = arena_alloc(j->a, sizeof(*more));
		*more = *l;
		more->name = "autocreate";
		more->value = "yes";
		l->next = more;
	} else if (strchr(l->text, '-') == NULL) {
		config_line_warn(j->a, l,
		                 "it only limits new INBOXes here: set autocreate to say whether a login creates one");
	}
}

/* Keys of both programs that mean something else in Cyrus, for which this file was evidently written. */
static void judge_false_friends(struct judging *j, struct config_line *first)
{
	for (struct config_line *l = first; l != NULL; l = l->next) {
		const char *other = l->verdict == CONFIG_TAKEN ? config_cyrus_other_reading(j->a, l) : NULL;

		if (other != NULL)
			config_line_judge(
				l, CONFIG_REFUSED,
				arena_printf(
					j->a,
					"the letter is a unit for Cyrus and a factor for Roost: write %s for what Cyrus means",
					other));
	}
	judge_autocreate(j);
}

void config_lines_judge(struct config_lines *all)
{
	struct judging j = { .a = &all->arena };
	bool is_of_cyrus = false;

	for (struct config_line *l = all->first; l != NULL; l = l->next) {
		if (l->verdict == CONFIG_TAKEN && config_cyrus_translate(j.a, l) && config_line_is_setting(l))
			enter_setting(&j, l, "keep one of them");
	}
	for (struct config_line *l = all->first; l != NULL; l = l->next) {
		if (l->verdict == CONFIG_TAKEN && config_key_of(bytes_of(l->name)) == NULL)
			judge_prefixed(&j, l);
		is_of_cyrus = is_of_cyrus || l->verdict == CONFIG_TRANSLATED || l->verdict == CONFIG_IGNORED;
	}
	if (is_of_cyrus)
		judge_false_friends(&j, all->first);
	if (value_set(&j, "admins") != NULL)
		config_list_explain_admins(j.a, line_that_sets(&j, "admins"), value_set(&j, "virtdomains"),
		                           value_set(&j, "defaultdomain"), value_set(&j, "mupdate_listen") != NULL);
	map_fini(&j.set);
}
