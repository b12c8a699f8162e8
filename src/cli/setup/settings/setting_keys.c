/* setting_keys.c - checks the key, the scope and the value of one setting, and knows which values are secret. */
#include <fnmatch.h>
#include <string.h>

#include "acl_inherit.h"
#include "chars.h"
#include "config_keys.h"
#include "config_lines.h"
#include "site_files.h"
#include "site_settings.h"
#include "utf8.h"
#include "words.h"

#define MAX_KEY_BYTES 200

/* Setup derives these keys from the plan, so a setting would contradict it. */
static const struct derived_keys {
	const char *patterns, *advice;
} derived_keys[] = {
	{ "member servername advertised_host configdirectory partition-default sync_peers servers mupdate_server "
	  "mupdate_port status_from metadata_server mx_hosts mx_name acme_peers directory_store directory_conversion etcd_* "
	  "queue_copies queue_copy_owner queue_copy_server admin_listen mupdate_listen sync_listen",
	  "setup derives it from the hosts and their roles; see `roost host`" },
	{ "mupdate_authname mupdate_authzid mupdate_password proxy_authname proxy_password smtp_auth_* ticket_key "
	  "dkim_secret login_secret queue_copy_secret users_file command_accounts frontend_accounts",
	  "setup manages the daemons' accounts and secrets; see authentication.md" },
	{ "tls_server_cert tls_server_key tls_client_ca_file tls_public_dir",
	  "setup manages the hosts' certificates; see certificates.md" },
	{ "login_socket frontend_config", "use `roost setup separate`" },
	{ "strict_logins", "use `roost setup --strict-logins`" },
	{ "restrict_backends", "use `roost setup --restrict-backends`" },
	{ "privileged_networks", "use `roost setup --privileged-networks`" },
	{ "writers", "use `roost setup --writers`" },
	{ "differing_keys", "`roost config set` writes it with --host and --server" },
	{ POSTFIX_KEY_PREFIX "myhostname " POSTFIX_KEY_PREFIX "mydestination " POSTFIX_KEY_PREFIX "alias_maps",
	  "each host has its own; change it there with postconf" },
	{ WEBMAIL_KEY_PREFIX "max_message_size", "set maxmessagesize, which gives all programs their limits" },
	{ WEBMAIL_KEY_PREFIX "des_key " WEBMAIL_KEY_PREFIX "db_dsnw",
	  "each host has its own, in /etc/roundcube/config.inc.php" },
	{ 0 },
};

/* And these, if the site has a domain. */
static const struct derived_keys derived_site_keys[] = {
	{ "defaultdomain virtdomains", "it decides the names of the accounts; see domains.md" },
	{ "public_name", "use `roost setup move DOMAIN --public-name NAME`" },
	{ "socketmap_listen policy_listen dovecot_auth_listen", "Postfix relies on setup's address" },
	{ "service_address", "use `roost setup --service-address`" },
	{ "spf_include", "use `roost setup --spf-include`" },
	{ "alerts alert_to alert_ping_url", "use `roost setup --alerts` or `--alert-ping`" },
	{ "backup_url backup_holders backup_member backup_public_key", "use `roost setup --backups`" },
	{ 0 },
};

enum setting_kind setting_kind_of(const char *key)
{
	if (key[0] == '/')
		return SETTING_OF_FILE;
	if (bytes_starts(bytes_of(key), BYTES_LIT(POSTFIX_KEY_PREFIX)))
		return SETTING_OF_POSTFIX;
	if (bytes_starts(bytes_of(key), BYTES_LIT(WEBMAIL_KEY_PREFIX)))
		return SETTING_OF_WEBMAIL;
	return SETTING_OF_ROOST;
}

bool setting_key_matches(const char *patterns, const char *key)
{
	struct bytes rest = bytes_of(patterns), word;
	bool matches = false;

	while (!matches && words_next(&rest, &word)) {
		char *pattern = bytes_to_str(word);

		matches = fnmatch(pattern, key, 0) == 0;
		free(pattern);
	}
	return matches;
}

static bool check_is_not_derived(const struct derived_keys *row, const char *key, struct fault *why)
{
	for (; row->patterns != NULL; row++) {
		if (setting_key_matches(row->patterns, key))
			return fault_set(why, FAULT_CLIENT, "%s cannot be a setting: %s", key, row->advice);
	}
	return true;
}

/* Without Roost's table in these, Postfix bounces valid recipients or lets users forge senders. */
static bool check_keeps_roosts_table(const struct site_setting *x, struct fault *why)
{
	static const char *const tables[][2] = {
		{ "postfix.virtual_mailbox_domains", "socketmap:inet:" SETUP_SOCKETMAP ":domains" },
		{ "postfix.virtual_mailbox_maps", "socketmap:inet:" SETUP_SOCKETMAP ":recipients" },
		{ "postfix.virtual_alias_maps", "socketmap:inet:" SETUP_SOCKETMAP ":aliases" },
		{ "postfix.smtpd_sender_login_maps", "socketmap:inet:" SETUP_SOCKETMAP ":senders" },
	};

	for (size_t i = 0; i < sizeof(tables) / sizeof(tables[0]); i++) {
		if (strcmp(x->key, tables[i][0]) == 0 && strstr(x->value, tables[i][1]) == NULL)
			return fault_set(why, FAULT_CLIENT, "%s must also list %s", x->key, tables[i][1]);
	}
	return true;
}

static void release_parsed_line(void *config)
{
	struct config *c = config;

	config_free(&c);
}

/* A configuration that has only this line. It lives in the arena. */
static const struct config *parse_one_line(struct setup *s, const char *key, const char *value, struct fault *why)
{
	const char *end_of_place;
	struct fault cause;
	struct config *c = config_parse(bytes_of(arena_printf(&s->arena, "%s: %s\n", key, value)), "", &cause);

	if (c != NULL) {
		arena_on_free(&s->arena, release_parsed_line, c);
		return c;
	}
	/* A fault of the line begins with the empty path and the line's number, each with a colon. */
	end_of_place = cause.what[0] == ':' ? strchr(cause.what + 1, ':') : NULL;
	(void)fault_set(why, FAULT_CLIENT, "%s", end_of_place != NULL ? end_of_place + 2 : cause.what);
	return NULL;
}

const char *setting_read_value(struct setup *s, const char *key, const char *written)
{
	const struct config *c = NULL;

	if (setting_kind_of(key) == SETTING_OF_ROOST && strcmp(written, SETTING_DEFAULT) != 0)
		c = parse_one_line(s, key, written, NULL);
	if (c == NULL || config_first_line(c)->value == NULL)
		return written;
	return config_first_line(c)->value;
}

const char *setting_written_value(struct setup *s, const char *key, const char *value)
{
	const char *quoted = arena_printf(&s->arena, "\"%s\"", value);

	if (strchr(value, '#') == NULL || strcmp(setting_read_value(s, key, value), value) == 0)
		return value;
	return strcmp(setting_read_value(s, key, quoted), value) == 0 ? quoted : value;
}

/* The members of a family keep the case of their own part. */
const char *setting_usual_key(struct setup *s, const char *name)
{
	const struct config_key *key = config_key_of(bytes_of(name));

	return key != NULL ? arena_printf(&s->arena, "%s%s", key->name, name + strlen(key->name)) : name;
}

static bool check_roost_scope(struct setup *s, const struct site_setting *x, struct fault *why)
{
	const struct config_key *key = config_key_of(bytes_of(x->key));
	const bool is_for_frontends = bytes_equal_str(bytes_of(x->scope.role), "frontend");

	if (bytes_ends(bytes_of(x->key), BYTES_LIT("_listen")) && strchr(key->used_by, 'F') != NULL &&
	    !is_for_frontends)
		return fault_set(why, FAULT_CLIENT, "%s is the address of one daemon; add --role frontend", x->key);
	if (x->scope.server != NULL && strchr(key->used_by, 'B') == NULL)
		return fault_set(why, FAULT_CLIENT, "backends do not use %s, so it cannot be set for a server", x->key);
	return true;
}

static bool check_program_key(const struct site_setting *x, struct fault *why)
{
	const enum setting_kind kind = setting_kind_of(x->key);
	const struct bytes key = bytes_of(x->key), name = bytes_from(key, bytes_find(key, '.') + 1);

	if (x->scope.role != NULL || x->scope.server != NULL)
		return fault_set(why, FAULT_CLIENT,
		                 "a file, or a setting of Postfix or webmail, is for the site or a host");
	if (kind == SETTING_OF_FILE)
		return site_files_check_path(x->key, why);
	if (name.n == 0 || !ascii_is_alnum(name.p[0]) ||
	    !chars_are_alnum_or(name, kind == SETTING_OF_POSTFIX ? "_-.:/" : "_"))
		return fault_set(why, FAULT_CLIENT, "the name of an option must follow the dot of the key");
	return true;
}

static bool lacks_postfix_prefix(const char *key)
{
	if (setting_kind_of(key) != SETTING_OF_ROOST || config_key_of(bytes_of(key)) != NULL)
		return false;
	return setting_key_matches("smtpd_* *_maps *_restrictions mynetworks relayhost message_size_limit", key);
}

static bool refuse_unknown_key(struct setup *s, const char *key, struct fault *why)
{
	if (strchr(key, ':') != NULL)
		return fault_set(why, FAULT_CLIENT, "write the key without a colon");
	if (lacks_postfix_prefix(key))
		return fault_set(why, FAULT_CLIENT, "for Postfix's parameter, write " POSTFIX_KEY_PREFIX "%s", key);
	if (parse_one_line(s, key, "", why) == NULL)
		return false;
	return fault_set(why, FAULT_CLIENT, "the key is not one of Roost's; see roost.conf(5)");
}

bool setting_check_key(struct setup *s, struct site_setting *x, struct fault *why)
{
	if (x->key[0] == '\0' || strlen(x->key) > MAX_KEY_BYTES || !chars_are_alnum_or(bytes_of(x->key), "_-.:/+@"))
		return fault_set(why, FAULT_CLIENT, "a key has 1 to %d letters, digits and signs such as _",
		                 MAX_KEY_BYTES);
	if (setting_kind_of(x->key) != SETTING_OF_ROOST) {
		if (s->domain == NULL && setting_kind_of(x->key) != SETTING_OF_FILE)
			return fault_set(why, FAULT_CLIENT, "only a site with a domain has Postfix and webmail");
		return check_program_key(x, why) && check_is_not_derived(derived_keys, x->key, why);
	}
	if (config_key_of(bytes_of(x->key)) == NULL)
		return refuse_unknown_key(s, x->key, why);
	x->key = setting_usual_key(s, x->key);
	if (!check_is_not_derived(derived_keys, x->key, why))
		return false;
	if (s->domain != NULL && !check_is_not_derived(derived_site_keys, x->key, why))
		return false;
	return check_roost_scope(s, x, why);
}

/* A key or a unit of Cyrus is stored as Roost reads it. */
static bool check_roost_value(struct setup *s, struct site_setting *x, const char **warning_r, struct fault *why)
{
	const struct config *c = parse_one_line(s, x->key, x->value, why);
	const struct config_line *line;

	if (c == NULL)
		return false;
	line = config_first_line(c);
	if (line->verdict == CONFIG_IGNORED)
		return fault_set(why, FAULT_CLIENT, "%s has no effect in Roost: %s", x->key, line->reason);
	if (line->verdict == CONFIG_TRANSLATED) {
		x->key = line->name;
		x->value = line->value;
	}
	if (line->is_doubtful)
		*warning_r = line->reason;
	if (!acl_check_config(c, NULL))
		return fault_set(why, FAULT_CLIENT, "defaultacl: wants pairs of identifier and rights, or none");
	return true;
}

bool setting_check(struct setup *s, struct site_setting *x, const char **warning_r, struct fault *why)
{
	const struct bytes value = bytes_of(x->value);
	const bool is_roosts = setting_kind_of(x->key) == SETTING_OF_ROOST;
	const bool is_default = strcmp(x->value, SETTING_DEFAULT) == 0;

	*warning_r = NULL;
	if (value.n > MAX_SETTING_BYTES)
		return fault_set(why, FAULT_LIMIT, "a value has at most %d bytes", MAX_SETTING_BYTES);
	if (strpbrk(x->value, "\r\n") != NULL)
		return fault_set(why, FAULT_CLIENT, "a value must be on one line");
	if (lacks_postfix_prefix(x->key))
		return refuse_unknown_key(s, x->key, why);
	if (is_roosts && !is_default && chars_are_alnum_or(bytes_of(x->key), "_-.") &&
	    !check_roost_value(s, x, warning_r, why))
		return false;
	if (!setting_check_key(s, x, why))
		return false;
	if (is_roosts && is_default && setting_adds_words(x->key))
		return fault_set(why, FAULT_CLIENT, "the site needs setup's words in %s", x->key);
	if (!is_roosts && is_default)
		return fault_set(why, FAULT_CLIENT, "only Roost's keys have the value " SETTING_DEFAULT);
	if (!is_roosts && (chars_have_c0_control(value) || utf8_valid_prefix(value) < value.n))
		return fault_set(why, FAULT_CLIENT, "the value of %s must be UTF-8 without control characters", x->key);
	if (setting_kind_of(x->key) == SETTING_OF_FILE && !site_files_is_stored_name(x->value))
		return fault_set(why, FAULT_CLIENT, "use `roost config set %s FILE`, which stores the file", x->key);
	return check_keeps_roosts_table(x, why);
}

bool setting_adds_words(const char *key)
{
	return setting_key_matches(
		"admins admin_networks lmtp_admins privileged_accounts proxyservers public_ports trusted_proxies", key);
}

static bool has_url_with_login(const char *value)
{
	return fnmatch("*://*@*", value, 0) == 0;
}

/* Other programs' settings have no table, so their names and values decide. */
bool setting_is_secret_of_program(const char *key, const char *value)
{
	if (setting_key_matches("*[Pp]ass* *pwd* *[Ss]ecret* *[Tt]oken* *[Kk]ey *credential* *redis_hosts", key))
		return true;
	return has_url_with_login(value) || setting_key_matches("*[Pp]ass* *[Ss]ecret*", value);
}

bool setting_is_secret(const char *key, const char *value)
{
	const struct config_key *known = config_key_of(bytes_of(key));

	if (known != NULL)
		return has_url_with_login(value) || config_key_has(known, KEY_SECRET | KEY_VERBATIM | KEY_SECRET_URL);
	if (setting_kind_of(key) == SETTING_OF_FILE)
		return false;
	if (setting_kind_of(key) == SETTING_OF_ROOST) /* a later release's */
		return true;
	return setting_is_secret_of_program(key, value);
}
