/* cmd_send_limit.c - `roost user limit NAME [LIMIT]` and `roost domain limit DOMAIN [LIMIT]`. */
#include <inttypes.h>
#include <string.h>

#include "command.h"
#include "domain_edit.h"
#include "registry_remote.h"
#include "sending.h"
#include "sent_counts.h"
#include "user_access.h"

struct limit_setting {
	bool is_default;
	uint64_t max; /* 0: none */
};

struct limit_change {
	struct accessed_user user;
	struct bytes domain; /* normalized */
	bool changes;
	struct limit_setting setting;
	uint64_t sent;
};

static bool parse_limit_setting(const char *text, struct limit_setting *s, struct fault *why)
{
	*s = (struct limit_setting){ .is_default = strcmp(text, "default") == 0 };
	return s->is_default || strcmp(text, "none") == 0 ||
	       (bytes_to_u64(bytes_of(text), UINT32_MAX, &s->max) && s->max > 0) ||
	       fault_set(why, FAULT_CLIENT, "LIMIT must be a number from 1 to %u, `none` or `default`", UINT32_MAX);
}

static bool check_limit_operand(const struct args *a, struct fault *why)
{
	struct limit_setting s;

	return a->count < 2 || parse_limit_setting(a->operands[1], &s, why);
}

static void apply_limit_change(struct limit_change *c, struct registry_txn *t, const char *kind, struct bytes name)
{
	if (!c->changes) {
		const json_t *stored = json_object_get(registry_get(t, kind, name), SENDING_LIMIT_FIELD);

		c->setting = (struct limit_setting){ stored == NULL, (uint64_t)json_integer_value(stored) };
	} else if (c->setting.is_default) {
		(void)json_object_del(registry_edit(t, kind, name), SENDING_LIMIT_FIELD);
	} else {
		(void)json_object_set_new(registry_edit(t, kind, name), SENDING_LIMIT_FIELD,
		                          json_integer((json_int_t)c->setting.max));
	}
}

static bool change_user_limit(void *arg, struct registry_txn *t, struct fault *why)
{
	struct limit_change *c = arg;
	struct account a;

	if (!user_access_find(t, &c->user, &a, why))
		return false;
	c->sent = sent_counts_published(t, a.id);
	apply_limit_change(c, t, ACCOUNT_RECORDS, bytes_of(a.id));
	return true;
}

static bool change_domain_limit(void *arg, struct registry_txn *t, struct fault *why)
{
	struct limit_change *c = arg;

	if (!domain_is_same(bytes_of(config_string(c->user.config, "defaultdomain")), c->domain)) {
		if (!domain_check_exists(t, c->domain, why))
			return false;
	} else if (c->changes) {
		domain_ensure(t, c->domain);
	}
	c->sent = sent_counts_published(t, domain_id(t, c->domain));
	apply_limit_change(c, t, DOMAIN_RECORDS, c->domain);
	return true;
}

static struct limit_change begin_limit_change(const struct args *a)
{
	struct limit_change c = { .user = { .config = a->config, .name = a->operands[0] }, .changes = a->count > 1 };

	if (c.changes)
		(void)parse_limit_setting(a->operands[1], &c.setting, NULL); /* it was checked */
	return c;
}

static void print_limit(struct printer *out, const struct limit_change *c, const char *default_key)
{
	printer_field(out, "limit", c->setting.is_default ? cell_str(NULL) : cell_number(c->setting.max));
	printer_field(out, "sent", cell_number(c->sent));
	if (c->setting.is_default)
		printer_text(out, "limit: the site's default (%s)\n", default_key);
	else if (c->setting.max == 0)
		printer_text(out, "limit: none\n");
	else
		printer_text(out, "limit: %" PRIu64 " recipients an hour\n", c->setting.max);
	printer_text(out, "counted in the last hour: %" PRIu64 "\n", c->sent);
}

static bool run_user_limit(const struct args *a, struct fault *why)
{
	struct limit_change c = begin_limit_change(a);

	if (!user_access_change(&c.user, change_user_limit, &c, why))
		return false;
	print_limit(a->out, &c, "user_max_sent_per_hour");
	return true;
}

static bool run_domain_limit(const struct args *a, struct fault *why)
{
	struct limit_change c = begin_limit_change(a);
	const bool ok = domain_operand(a->operands[0], a->arena, &c.domain, why) &&
	                domain_check_virtual(a->config, "a domain's limit", why) &&
	                registry_remote_once(a->config, change_domain_limit, &c, why);

	if (ok)
		print_limit(a->out, &c, "domain_max_sent_per_hour");
	return ok;
}

static enum cli_effect effect_of_send_limit(const struct args *a)
{
	return a->count > 1 ? COMMAND_CHANGES : COMMAND_SHOWS;
}

/* clang-format off */
const struct cli_command roost_user_limit = {
	.name = "user limit",
	.summary = "Show or set a user's hourly limit on recipients",
	.operands = "NAME [LIMIT]",
	.description = "The limit covers SMTP, JMAP, Sieve and invitations on all hosts. LIMIT is a number, `none`, or "
	               "`default` for `user_max_sent_per_hour`. The limit of the user's domain applies too.",
	.example = "roost user limit newsletter 3000",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.choose_effect = effect_of_send_limit,
	.check = check_limit_operand,
	.run = run_user_limit,
};

const struct cli_command roost_domain_limit = {
	.name = "domain limit",
	.summary = "Show or set a domain's hourly limit on recipients",
	.operands = "DOMAIN [LIMIT]",
	.description = "The limit covers all users of the domain together. LIMIT is a number, `none`, or `default` for "
	               "`domain_max_sent_per_hour`.",
	.example = "roost domain limit example.org 20000",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.choose_effect = effect_of_send_limit,
	.check = check_limit_operand,
	.run = run_domain_limit,
};
/* clang-format on */
