/* site_move_checks.c - checks that other sites would accept the site's mail from a new domain, and could reply to it.
 */
#include <glob.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>

#include "address.h"
#include "dns_check.h"
#include "domain.h"
#include "frontend_site.h"
#include "registry_remote.h"
#include "setup_mx.h"
#include "site_move.h"
#include "site_roles.h"
#include "site_settings.h"
#include "words.h"

#define MAX_CHECKED_DOMAINS 1000

struct site_move_survey {
	struct setup *setup;
	const struct site_move_target *target;
	const struct config *admin;
	struct dns_resolver resolver;
	struct dns_record key; /* that of the active DKIM key */
	const char *domains[MAX_CHECKED_DOMAINS];
	size_t domain_count;
	size_t faults; /* how many were printed */
};

/* Certificates. */

static bool file_certifies(const char *path, const char *name)
{
	FILE *file = fopen(path, "re");
	X509 *certificate;
	bool certifies = false;

	if (file == NULL)
		return false;
	certificate = PEM_read_X509(file, NULL, NULL, NULL);
	if (certificate != NULL && X509_cmp_current_time(X509_get0_notAfter(certificate)) > 0)
		certifies = X509_check_host(certificate, name, 0, 0, NULL) == 1;
	X509_free(certificate);
	ERR_clear_error();
	(void)fclose(file);
	return certifies;
}

/* A host without a frontend has only the copies in the setup directory. */
bool site_move_has_certificate(struct setup *s, const char *name)
{
	glob_t files = { 0 };
	bool is_found = false;

	(void)glob(arena_printf(&s->arena, "%s/public/*/fullchain.pem", installed_dir()), 0, NULL, &files);
	(void)glob(arena_printf(&s->arena, "%s/private/*.public", s->dir), GLOB_APPEND, NULL, &files);
	for (size_t i = 0; i < files.gl_pathc && !is_found; i++)
		is_found = file_certifies(files.gl_pathv[i], name);
	globfree(&files);
	return is_found;
}

/* The cluster. */

static bool check_hosts_can_follow(struct setup *s, struct fault *why)
{
	for (size_t i = 0; i < s->hosts.count; i++) {
		if (!roles_ask_host(s, s->hosts.at[i], "knows_site_domain", true, &(bool){ true }, why))
			return false;
	}
	return true;
}

static void release_move_config(void *config)
{
	struct config *c = config;

	config_free(&c);
}

static bool read_admin_config(struct site_move_survey *v, struct fault *why)
{
	struct arena *a = &v->setup->arena;
	struct config *c = config_read(arena_printf(a, "%s/admin.conf", installed_dir()), why);

	if (c == NULL)
		return fault_context(why, "the domain can be checked only on a host of the site (or add --force)");
	arena_on_free(a, release_move_config, c);
	v->admin = c;
	return true;
}

static bool check_new_domain(void *arg, struct registry_txn *t, struct fault *why)
{
	struct site_move_survey *v = arg;
	const char *name = v->target->domain;
	const json_t *record = domain_find(t, bytes_of(name));
	const struct dkim_keys keys = dkim_keys_read(t, bytes_of(name));
	const struct dkim_key *key = dkim_keys_find(&keys, DKIM_ACTIVE);

	if (record == NULL)
		return fault_set(why, FAULT_CLIENT, "the site has no domain %s; run `roost domain create %s`", name,
		                 name);
	if (domain_state_of(record) != DOMAIN_ACTIVE)
		return fault_set(why, FAULT_CLIENT, "%s is suspended, or is being deleted", name);
	if (!address_has_postmaster(t, v->admin, bytes_of(name)))
		return fault_set(why, FAULT_CLIENT, ADDRESS_POSTMASTER_HINT, name);
	if (key == NULL)
		return fault_set(why, FAULT_CLIENT, "%s has no DKIM key that signs; run `roost dkim create %s`", name,
		                 name);
	v->key = dns_record_of_key(&v->setup->arena, bytes_of(name), key);
	return true;
}

/* DNS. */

static void print_dns_fault(struct site_move_survey *v, const struct dns_record *needed, struct dns_verdict verdict)
{
	if (verdict.state == DNS_RIGHT)
		return;
	v->faults++;
	(void)printf("%s %s is %s%s%s\n    needed: %s\n", needed->name, needed->type, dns_state_name(verdict.state),
	             verdict.detail[0] != '\0' ? ": " : "", verdict.detail, needed->value);
	if (verdict.found[0] != '\0')
		(void)printf("    found:  %s\n", verdict.found);
}

/* A service address is known, and otherwise any address will do. */
static void check_new_name(struct site_move_survey *v, const char *name, const char *earlier, const char *addresses)
{
	struct arena *a = &v->setup->arena;
	struct dns_record needed = { .name = arena_printf(a, "%s.", name), .type = "A", .value = addresses };
	struct dns_verdict verdict;

	if (strcmp(name, earlier) == 0)
		return;
	verdict = dns_check_addresses(&v->resolver, name, addresses);
	if (addresses[0] == '\0')
		needed.value = arena_printf(a, "the addresses that %s had", earlier);
	print_dns_fault(v, &needed, verdict);
}

static void check_new_names(struct site_move_survey *v, const struct public_site *site)
{
	struct setup *s = v->setup;

	check_new_name(v, v->target->public_name, s->public_names.at[0],
	               arena_str(&s->arena, dns_service_addresses(site)));
	for (size_t i = 0; setup_has_mx_for_each(s) && i < s->hosts.count; i++) {
		if (setup_list_has(&s->frontends, s->hosts.at[i]))
			check_new_name(v, v->target->outside_names[i], setup_outside_name(s, s->hosts.at[i]), "");
	}
}

/* The name in the VALUE of an MX record, without its final dot. */
static const char *mx_target(struct arena *a, const char *value)
{
	const char *name = strchr(value, ' ') + 1;

	return arena_str(a, bytes_make(name, strlen(name) - 1));
}

/* Both the earlier and the new names lead to the site, so either will do. */
static void check_mail_exchangers(struct site_move_survey *v, const struct dns_record *needed)
{
	struct arena *a = &v->setup->arena;
	const struct site_move_target *t = v->target;
	const char *own = arena_printf(a, "%s %s %s", t->mx_names, t->public_name, t->former_names);
	const struct dns_answer *mx = dns_lookup(&v->resolver, needed->name, "MX");

	for (size_t i = 0; i < mx->count; i++) {
		if (words_have(bytes_of(own), bytes_of(mx_target(a, mx->values[i]))))
			return;
	}
	print_dns_fault(v, needed, dns_check_record(&v->resolver, needed));
}

/* dns_record_fn. The other records can follow after the move. */
static void check_needed_record(void *arg, const struct dns_record *needed)
{
	struct site_move_survey *v = arg;

	if (strcmp(needed->name, arena_printf(&v->setup->arena, "%s.", v->target->domain)) != 0)
		return;
	if (strcmp(needed->type, "MX") == 0)
		check_mail_exchangers(v, needed);
	else if (strcmp(needed->type, "TXT") == 0)
		print_dns_fault(v, needed, dns_check_record(&v->resolver, needed));
}

static bool check_published_records(struct site_move_survey *v, struct fault *why)
{
	struct dns_domain d = { .name = bytes_of(v->target->domain) };

	if (!frontend_site_find(v->admin, &v->setup->arena, &d.site, why))
		return false;
	check_new_names(v, &d.site);
	/* Until the new names have addresses, SPF could not be evaluated for them. */
	if (v->faults == 0) {
		d.site.name = bytes_of(v->target->public_name);
		d.site.mx_hosts = bytes_of(v->target->mx_names);
	}
	dns_records_list(&v->setup->arena, &d, check_needed_record, v);
	print_dns_fault(v, &v->key, dns_check_record(&v->resolver, &v->key));
	if (v->faults == 0)
		return true;
	(void)printf("Add the addresses of the new names, and publish the records that `roost dns %s` prints.\n",
	             v->target->domain);
	return fault_set(why, FAULT_CLIENT,
	                 "DNS lacks the records above, so other sites would refuse the site's mail; nothing was moved");
}

/* Clients that find their settings automatically would be sent to a name that they cannot verify. */
static bool check_new_certificate(struct setup *s, const struct site_move_target *t, struct fault *why)
{
	if (!site_move_has_certificate(s, s->public_names.at[0]) || site_move_has_certificate(s, t->public_name))
		return true;
	(void)printf("Get a public certificate for the new name (see certificates.md):\n");
	site_move_print_certbot(t);
	return fault_set(why, FAULT_CLIENT, "%s has a public certificate, but %s has none; nothing was moved",
	                 s->public_names.at[0], t->public_name);
}

bool site_move_check(struct setup *s, const struct site_move_request *r, const struct site_move_target *t,
                     struct fault *why)
{
	struct site_move_survey v = { .setup = s, .target = t };
	bool ok;

	if (s->is_files_only && r->is_forced)
		return true;
	if (!read_admin_config(&v, why) || !check_hosts_can_follow(s, why))
		return false;
	if (!registry_remote_once(v.admin, check_new_domain, &v, why))
		return false;
	if (r->is_forced)
		return true;
	ok = dns_resolver_init(&v.resolver, v.admin, why) && check_published_records(&v, why);
	dns_resolver_fini(&v.resolver);
	return ok && check_new_certificate(s, t, why);
}

/* Dropping names. */

static bool note_site_domain(void *arg, struct bytes name, const json_t *record)
{
	struct site_move_survey *v = arg;

	(void)record;
	v->domains[v->domain_count++] = arena_printf(&v->setup->arena, "%.*s.", BYTES_FMT(name));
	return v->domain_count < MAX_CHECKED_DOMAINS;
}

static bool list_site_domains(void *arg, struct registry_txn *t, struct fault *why)
{
	struct site_move_survey *v = arg;

	v->domain_count = 0;
	registry_list(t, DOMAIN_RECORDS, BYTES_NONE, BYTES_NONE, note_site_domain, v);
	return !registry_has_failed(t, why);
}

/* An expired domain often fails to resolve, so that is no fault of the DROPPED one. */
static void check_exchangers_have_left(struct site_move_survey *v, const char *domain, const char *dropped)
{
	struct setup *s = v->setup;
	const struct dns_answer *mx = dns_lookup(&v->resolver, domain, "MX");
	const struct bytes former = bytes_of(site_settings_value(s, "former_mx_hosts"));

	if (mx->failure != NULL && strcmp(domain, arena_printf(&s->arena, "%s.", dropped)) != 0) {
		(void)printf("The MX records of %s cannot be checked: %s\n", domain, mx->failure);
		v->faults++;
	}
	for (size_t i = 0; i < mx->count; i++) {
		const char *name = mx_target(&s->arena, mx->values[i]);

		if (!words_have(former, bytes_of(name)) || !setup_name_is_in(name, dropped, setup_site_domain(s)))
			continue;
		(void)printf("%s still has the MX %s\n", domain, name);
		v->faults++;
	}
}

bool site_move_check_drop(struct setup *s, const struct site_move_request *r, const char *domain, struct fault *why)
{
	struct site_move_survey v = { .setup = s };
	bool ok;

	if (r->is_forced)
		return true;
	if (!read_admin_config(&v, why) || !registry_remote_once(v.admin, list_site_domains, &v, why))
		return false;
	ok = dns_resolver_init(&v.resolver, v.admin, why);
	for (size_t i = 0; ok && i < v.domain_count; i++)
		dns_lookup_announce(&v.resolver, v.domains[i], "MX");
	for (size_t i = 0; ok && i < v.domain_count; i++)
		check_exchangers_have_left(&v, v.domains[i], domain);
	dns_resolver_fini(&v.resolver);
	if (!ok || v.faults == 0)
		return ok;
	return fault_set(why, FAULT_CLIENT,
	                 "senders that use MTA-STS could not deliver to these domains; publish the records of "
	                 "`roost dns`, and repeat this command");
}
