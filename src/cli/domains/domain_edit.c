/* domain_edit.c - checks and changes that several commands make. */
#include "domain_edit.h"

#include <stdio.h>

#include "address.h"
#include "admin_role.h"
#include "daemon_features.h"
#include "dkim_keys.h"
#include "quota_size.h"
#include "registry_remote.h"
#include "user_name.h"

bool domain_operand(const char *word, struct arena *a, struct bytes *domain_r, struct fault *why)
{
	struct buffer name = { 0 };
	const bool ok = domain_normalize(bytes_of(word + (word[0] == '@')), &name, why);

	*domain_r = arena_adopt(a, &name);
	return ok;
}

bool domain_listed_admin(struct registry_txn *t, const struct config *config, struct bytes domain, const char *id,
                         struct account *account_r)
{
	const json_t *record = id == NULL ? NULL : registry_peek(t, ACCOUNT_RECORDS, bytes_of(id));

	if (record == NULL)
		return false;
	account_from_record(id, record, account_r);
	return account_r->state != ACCOUNT_DELETED &&
	       domain_is_same(domain_of_user(config, bytes_of(account_r->name)), domain);
}

const char *domain_appointment_warning(const struct config *config)
{
	struct fault ignored;

	if (daemon_features_check(config, NAMING_ADMINS_MAIL_PRIVATE, "", &ignored))
		return NULL;
	return "an administrator's client may save private mail in shared folders, because names such as Sent now "
	       "mean those. Upgrade all hosts and set `domain_admins_keep_names: yes` and `defaultacl: none` (see "
	       "domains.md), or appoint a separate account without mail";
}

bool domain_check_exists(struct registry_txn *t, struct bytes domain, struct fault *why)
{
	return registry_get(t, DOMAIN_RECORDS, domain) != NULL ||
	       fault_set(why, FAULT_CLIENT, "there is no domain %.*s", BYTES_FMT(domain));
}

bool domain_check_virtual(const struct config *config, const char *what, struct fault *why)
{
	return user_names_have_domains(config) ||
	       fault_set(why, FAULT_CLIENT, "%s needs \"virtdomains: userid\"; without it, users have no domain", what);
}

bool domain_edit_quota(struct registry_txn *t, const struct config *config, struct bytes domain, uint64_t kb,
                       struct fault *why)
{
	if (kb != QUOTA_NONE && !domain_check_virtual(config, "a domain's quota", why))
		return false;
	domain_set_quota(t, domain, kb == QUOTA_NONE ? NULL : &kb);
	return true;
}

void domain_quota_figures(struct registry_txn *t, struct bytes domain, uint64_t *used_kb_r, uint64_t *limit_kb_r)
{
	const struct domain_usage usage = domain_usage_read(t, domain, BYTES_NONE);

	*used_kb_r = usage.is_limited ? usage.elsewhere.mail / 1024 : QUOTA_NONE;
	*limit_kb_r = usage.is_limited ? usage.limit_kb : QUOTA_NONE;
}

bool domain_check_no_appointee(struct registry_txn *t, struct bytes domain, struct fault *why)
{
	json_t *names = admin_role_holders(t);
	bool ok = true;

	for (size_t i = 0; ok && i < json_array_size(names); i++) {
		const char *name = json_string_value(json_array_get(names, i));

		if (domain_has_name(domain, bytes_of(name)))
			ok = fault_set(why, FAULT_LIMIT, "%s administers the cluster; run `roost admin dismiss` first",
			               name);
	}
	json_decref(names);
	return ok;
}

void domain_print_outcome(struct printer *out, struct bytes domain, const char *outcome)
{
	printer_field(out, "domain", cell_text(domain));
	printer_field(out, "result", cell_str(outcome));
	printer_text(out, "%.*s: %s\n", BYTES_FMT(domain), outcome);
}

struct lost_server {
	struct bytes name;
	bool has_more;
};

static bool forget_some(void *arg, struct registry_txn *t, struct fault *why)
{
	struct lost_server *s = arg;

	s->has_more = domain_usage_forget(t, s->name);
	return true;
}

bool domains_forget_server(const struct config *config, struct bytes server, struct fault *why)
{
	struct lost_server s = { server, true };
	bool is_old = false, ok = true;
	struct registry_remote *r = registry_remote_open(config, &is_old, why);

	if (r == NULL)
		return is_old;
	while (ok && s.has_more)
		ok = registry_remote_run(r, forget_some, &s, why);
	registry_remote_close(&r);
	return ok;
}

void domain_edit_create(struct registry_txn *t, struct bytes domain)
{
	domain_ensure(t, domain);
	dkim_keys_remove(t, domain);
	registry_remove(t, DOMAIN_LIMIT_RECORDS, domain);
}

struct postmaster_search {
	const struct config *config;
	struct bytes domain;
	bool is_found;
};

static bool find_postmaster(void *arg, struct registry_txn *t, struct fault *why)
{
	struct postmaster_search *search = arg;

	search->is_found = address_has_postmaster(t, search->config, search->domain);
	return true;
}

void domain_warn_without_postmaster(const struct args *a, struct bytes domain)
{
	struct postmaster_search search = { .config = a->config, .domain = domain };
	struct fault ignored;

	if (registry_remote_once(a->config, find_postmaster, &search, &ignored) && !search.is_found)
		(void)fprintf(stderr, ADDRESS_POSTMASTER_HINT "\n", arena_str(a->arena, domain));
}
