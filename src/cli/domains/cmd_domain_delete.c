/* cmd_domain_delete.c - `roost domain delete`. domain_content.h describes the order of its steps. */
#include "clock.h"
#include "command.h"
#include "daemon_features.h"
#include "domain_content.h"
#include "domain_edit.h"
#include "domain_limits.h"
#include "thread.h"
#include "user_name.h"

#define MAX_EXAMPLES_LENGTH 150 /* later kinds get no example, so that all fit into one fault */

static bool check_domain_is_deletable(void *arg, struct registry_txn *t, struct fault *why)
{
	struct domain_content *c = arg;

	/* The command's configuration may contradict the site's. */
	if (domain_is_same(domain_of_user(c->config, BYTES_NONE), c->domain) ||
	    (c->is_purge && domain_is_same(json_get_bytes(naming_of_site(t), "defaultdomain"), c->domain)))
		return fault_set(why, FAULT_CLIENT, "the default domain cannot be deleted");
	if (domain_is_same(bytes_of(config_string(c->config, "site_domain")), c->domain))
		return fault_set(why, FAULT_CLIENT,
		                 "the site sends its own mail from this domain; run `roost setup move DOMAIN` first");
	c->is_purge = c->is_purge || domain_state_of(domain_find(t, c->domain)) == DOMAIN_DELETING;
	c->id = arena_str(c->arena, bytes_of(domain_id(t, c->domain)));
	return domain_check_exists(t, c->domain, why);
}

static bool mark_domain_as_deleting(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct domain_content *c = arg;

	if (!domain_check_unchanged(arg, t, why) || !domain_check_no_appointee(t, c->domain, why))
		return false;
	domain_set_state(registry_edit(t, DOMAIN_RECORDS, c->domain), DOMAIN_DELETING);
	domain_limits_close(t, c->domain);
	return true;
}

/* A user who is being renamed out of the domain may still have mailboxes under the old name. */
static bool check_users_have_left(struct domain_content *c, struct fault *why)
{
	if (!domain_records_survey(c, why))
		return false;
	if (c->found[DOMAIN_CONTENT_USERS].count + c->found[DOMAIN_CONTENT_JOBS].count == 0)
		return true;
	/* The usual cause is a server that is down, which this survey names. */
	return domain_mailboxes_survey(c, why) &&
	       fault_set(why, FAULT_TRANSIENT, "a rename, move or deletion is unfinished; see `roost user jobs`");
}

/* The mark is confirmed before anything is erased, because the servers check it. */
static bool purge_domain(struct domain_content *c, struct fault *why)
{
	if (!domain_check_virtual(c->config, "--purge", why) ||
	    !daemon_features_check(c->config, NAMING_KNOWS_ACCESS_RULES, "a domain can be purged", why) ||
	    !registry_remote_once(c->config, mark_domain_as_deleting, c, why))
		return false;
	return (domain_records_erase(c, why) && check_users_have_left(c, why) && domain_mailboxes_erase(c, why)) ||
	       fault_context(why, "%.*s stays suspended until you repeat its deletion", BYTES_FMT(c->domain));
}

/* Empty if nothing prevents the deletion. */
static const char *describe_domain_content(const struct domain_content *c)
{
	static const struct {
		const char *noun, *before_example;
	} words[DOMAIN_CONTENT_KINDS] = {
		[DOMAIN_CONTENT_USERS] = { "users", "such as" },
		[DOMAIN_CONTENT_ALIASES] = { "aliases", "such as" },
		[DOMAIN_CONTENT_TARGETS] = { "uses in other domains", "as a target of the alias" },
		[DOMAIN_CONTENT_GROUPS] = { "groups", "such as" },
		[DOMAIN_CONTENT_FOLDERS] = { "folders", "such as" },
		[DOMAIN_CONTENT_DELETED] = { "restorable folders", "such as" },
		[DOMAIN_CONTENT_RIGHTS] = { "rights in other domains", "such as in" },
		[DOMAIN_CONTENT_JOBS] = { "unfinished jobs", "such as for" },
	};
	struct buffer text = { 0 };

	for (enum domain_content_kind kind = 0; kind < DOMAIN_CONTENT_KINDS; kind++) {
		if (c->found[kind].count == 0 ||
		    (!c->is_purge && (kind == DOMAIN_CONTENT_DELETED || kind == DOMAIN_CONTENT_JOBS)))
			continue;
		buffer_addf(&text, "%s%s", text.n > 0 ? "; " : "", words[kind].noun);
		if (text.n < MAX_EXAMPLES_LENGTH)
			buffer_addf(&text, ", %s %s", words[kind].before_example, c->found[kind].example);
		buffer_addf(&text, " (%llu)", (unsigned long long)c->found[kind].count);
	}
	return arena_adopt_str(c->arena, &text);
}

/* Without virtual domains, mailboxes belong to no domain. */
static bool check_domain_is_empty(struct domain_content *c, const char *advice, struct fault *why)
{
	const bool is_complete = domain_records_survey(c, why) &&
	                         (!user_names_have_domains(c->config) || domain_mailboxes_survey(c, why));
	const char *content = describe_domain_content(c);

	if (content[0] != '\0')
		return fault_set(why, FAULT_CLIENT, "%.*s still has %s; %s", BYTES_FMT(c->domain), content, advice);
	return is_complete;
}

/* A domain's administrators see the audit entries from the second of its creation on. */
static void wait_for_next_second(void)
{
	thread_sleep_us(1000000 - (uint64_t)clock_wall_us() % 1000000);
}

static bool run_domain_delete(const struct args *a, struct fault *why)
{
	const bool purges = args_has(a, "--purge");
	struct domain_content c = { .config = a->config, .arena = a->arena, .is_purge = purges };
	const char *advice = purges ? "repeat the deletion later" : "--purge --yes erases all of it";

	if (!domain_operand(a->operands[0], a->arena, &c.domain, why) ||
	    (c.registry = registry_remote_open_in(a->arena, a->config, NULL, why)) == NULL ||
	    !registry_remote_run(c.registry, check_domain_is_deletable, &c, why) || (purges && !purge_domain(&c, why)))
		return false;
	wait_for_next_second();
	if (!check_domain_is_empty(&c, advice, why) || !domain_records_remove(&c, why))
		return false;
	domain_print_outcome(a->out, c.domain, "deleted");
	return true;
}

/* clang-format off */
const struct cli_command roost_domain_delete = {
	.name = "domain delete",
	.summary = "Remove a domain",
	.operands = "DOMAIN",
	.description = "Removes DOMAIN with its settings, tokens and DKIM keys. This is refused while the domain has users, "
	               "aliases, groups or folders. Its deleted users can still be restored, but not by its next owner.",
	.example = "roost domain delete example.com\nroost domain delete example.com --purge --yes",
	.options = OPTIONS(
		{ .name = "--purge", .needs = "--yes",
		  .help = "Suspend the domain, and erase all its content first. `roost undelete` cannot "
		          "restore it. After an interruption, repeat the command." },
		{ .name = "--yes", .needs = "--purge", .help = "Confirm the purge." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.run = run_domain_delete,
};
/* clang-format on */
