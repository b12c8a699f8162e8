/* user_rules.c - generates the script for each delivery. It is small, so it is not cached. It requires neither
 * "variables" nor "encoded-character", so the user's text has no special meaning in it. */
#include "user_rules.h"

#include <inttypes.h>
#include <string.h>

#include "account_rules.h"
#include "account_stamp.h"
#include "registry.h"
#include "rule_pause.h"
#include "scripts.h"

struct rules_policy user_rules_policy(const struct backend *b)
{
	const struct sieve_config *c = scripts_config(b);
	size_t max = config_switch(b->cfg, "user_forwarding") ? MAX_FORWARD_ADDRESSES : 0;

	if (max > c->options.max_redirects)
		max = c->options.max_redirects;
	/* One action is left for the reply. */
	if (max >= c->options.max_actions)
		max = c->options.max_actions - 1;
	return (struct rules_policy){ sieve_extensions_have(c->extensions, "vacation"), max };
}

struct rules {
	struct vacation vacation;
	struct forwarding forwarding;
	const char *approval;
};

/* In a registry that is behind the store, the name may still belong to an earlier user. An INBOX has no stamp until
 * its account has been made. */
static const json_t *find_record(struct registry_txn *t, const struct rules_owner *owner, struct account *account_r)
{
	const char *id = json_get_text(registry_peek(t, NAME_RECORDS, owner->name), "account");
	const json_t *record = id[0] != '\0' ? registry_peek(t, RULES_RECORDS, bytes_of(id)) : NULL;
	struct account_stamp stamp;

	if (record == NULL || !account_by_exact_name(t, owner->name, account_r))
		return NULL;
	return !account_stamp_read(owner->view, owner->inbox, &stamp) || strcmp(stamp.id, id) == 0 ? record : NULL;
}

/* Whatever is not in force is turned off in *RULES_R. Returns whether anything is left. */
static bool read_rules(const struct backend *b, struct registry_txn *t, const struct rules_owner *owner, uint64_t now,
                       struct rules *rules_r)
{
	struct account account;
	const json_t *record = find_record(t, owner, &account);
	struct forwarding stored;
	struct rules_policy policy;
	struct rule_pause pause;

	if (record == NULL)
		return false;
	policy = user_rules_policy(b);
	pause = rule_pause_of(t, &account);
	stored = forwarding_from_record(record);
	if (stored.count > policy.max_addresses)
		stored.count = 0;
	*rules_r = (struct rules){ vacation_from_record(record), rule_pause_filter(&pause, &stored),
		                   rule_pause_approval(&pause) };
	if (!policy.allows_vacation || rule_pause_stops_reply(&pause, &rules_r->vacation))
		rules_r->vacation.is_enabled = false;
	rules_r->vacation.is_enabled = vacation_is_active(&rules_r->vacation, now);
	return rules_r->vacation.is_enabled || rules_r->forwarding.count > 0;
}

bool user_rules_apply(const struct backend *b, const struct rules_owner *owner, uint64_t now)
{
	struct registry_txn *t = registry_read();
	struct rules rules;
	const bool has_rules = read_rules(b, t, owner, now, &rules);

	registry_end(&t);
	return has_rules;
}

static void write_string(struct buffer *to, const char *text)
{
	buffer_add_u8(to, ' ');
	buffer_add_quoted(to, bytes_of(text));
}

/* Neither part can contain the boundary, which is made of their hashes. Sieve encodes the parts. */
static void write_vacation_alternatives(struct buffer *to, const struct vacation *v)
{
	struct arena a = { 0 };
	const char *boundary = arena_printf(&a, "=_%016" PRIx64 "%016" PRIx64, entry_hash(bytes_of(v->text)),
	                                    entry_hash(bytes_of(v->html)));

	buffer_add_str(to, " :mime");
	write_string(to, arena_printf(&a,
	                              "Content-Type: multipart/alternative; boundary=\"%s\"\r\n\r\n"
	                              "--%s\r\nContent-Type: text/plain; charset=utf-8\r\n\r\n%s\r\n"
	                              "--%s\r\nContent-Type: text/html; charset=utf-8\r\n\r\n%s\r\n--%s--\r\n",
	                              boundary, boundary, v->text, boundary, v->html, boundary));
	arena_fini(&a);
}

static void write_script(struct buffer *to, const struct rules *rules, bool must_keep)
{
	buffer_add_str(to, "require [\"copy\", \"vacation\"];\n");
	for (size_t i = 0; i < rules->forwarding.count; i++) {
		buffer_add_str(to, must_keep || rules->forwarding.keeps_copy ? "redirect :copy" : "redirect");
		write_string(to, rules->forwarding.addresses[i]);
		buffer_add_str(to, ";\n");
	}
	if (!rules->vacation.is_enabled)
		return;
	buffer_add_str(to, "vacation :subject");
	write_string(to, rules->vacation.subject);
	if (rules->vacation.html[0] != '\0')
		write_vacation_alternatives(to, &rules->vacation);
	else
		write_string(to, rules->vacation.text);
	buffer_add_str(to, ";\n");
}

static void free_script(void *arg)
{
	struct sieve_script *script = arg;

	sieve_script_free(&script);
}

bool user_rules_script(const struct backend *b, const struct rules_owner *owner, uint64_t now, bool must_keep,
                       struct arena *a, struct rules_script *script_r, struct fault *why)
{
	struct registry_txn *t = registry_read();
	struct sieve_script *script = NULL;
	struct buffer text = { 0 };
	struct rules rules;
	bool ok;

	*script_r = (struct rules_script){ .script = NULL };
	if (read_rules(b, t, owner, now, &rules)) {
		write_script(&text, &rules, must_keep);
		script_r->approval = arena_copy(a, bytes_of(rules.approval));
	}
	ok = !registry_has_failed(t, why) &&
	     (text.n == 0 || (script = sieve_compile(buffer_bytes(&text), SIEVE_ALL_EXTENSIONS, why)) != NULL);
	registry_end(&t);
	buffer_fini(&text);
	if (script != NULL)
		arena_on_free(a, free_script, script);
	script_r->script = script;
	return ok;
}
