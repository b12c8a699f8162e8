/* cmd_dns.c - `roost dns`: prints or checks the records that domains need, from a frontend's names and ports, and from
 * the keys and certificates in the registry. */
#include <errno.h>
#include <string.h>

#include "command.h"
#include "dns_report.h"
#include "domain_edit.h"
#include "file.h"
#include "frontend_site.h"
#include "registry_remote.h"
#include "words.h"

#define MAX_DKIM_SIZE 4096

struct dns_command {
	const struct config *config;
	struct arena arena;
	struct bytes operand; /* normalized; empty: all domains */
	struct public_site site;
	struct buffer shared_key, policy;
	struct registry_txn *txn; /* NULL: the records do not depend on the registry */
	struct dns_report report;
	const char *domain; /* whose records are being collected */
};

/* OpenDKIM signs with this key until setup has replaced it. */
static bool read_shared_key(struct dns_command *c, struct fault *why)
{
	int error;

	return c->site.has_signer ||
	       file_read_all(arena_printf(&c->arena, "%s/dkim.txt", installed_dir()), MAX_DKIM_SIZE, &c->shared_key,
	                     &error, why) ||
	       error == ENOENT;
}

static bool can_be_target(struct bytes host)
{
	return public_host_is_valid(host) && !public_host_is_address(host);
}

static void collect_record(void *arg, const struct dns_record *record)
{
	struct dns_command *c = arg;

	dns_report_add(&c->report, c->domain, record);
}

static bool collect_domain(void *arg, struct bytes name, const json_t *record)
{
	struct dns_command *c = arg;
	struct dns_domain d = { .site = c->site,
		                .name = name,
		                .shared_key = bytes_trim(buffer_bytes(&c->shared_key)),
		                .policy = buffer_bytes(&c->policy) };

	c->domain = arena_str(&c->arena, name);
	if (!can_be_target(d.site.name))
		d.site.name = bytes_of(arena_printf(&c->arena, "mail.%s", c->domain));
	if (!can_be_target(d.site.submission_server))
		d.site.submission_server = BYTES_NONE;
	if (d.site.has_signer)
		d.keys = dkim_keys_read(c->txn, name);
	if (d.site.has_signer && d.keys.count == 0)
		dns_report_add_keyless(&c->report, c->domain, domain_exists(c->txn, name));
	dns_records_list(&c->arena, &d, collect_record, c);
	dns_report_add_host(&c->report, d.site.name, d.site.mx_hosts.n == 0);
	return true;
}

static void collect_mx_host(void *arg, const struct mx_host *host)
{
	struct dns_command *c = arg;
	const struct dns_record record = dns_record_of_mx(&c->arena, host);

	if (host->key_digest[0] != '\0')
		dns_report_add(&c->report, NULL, &record);
}

static void collect_service_host(struct dns_command *c)
{
	const struct public_site *site = &c->site;
	const struct bytes addresses = dns_service_addresses(site);

	dns_report_note(&c->report, "%.*s needs %sthe service address, and no other: %.*s", BYTES_FMT(site->name),
	                addresses.n == 0 ? "the public address that leads to " : "", BYTES_FMT(site->service_address));
	dns_report_add_service_host(&c->report, site->name, addresses);
}

/* What concerns all domains. */
static void collect_site(struct dns_command *c)
{
	const struct public_site *site = &c->site;
	const char *mode = NULL;
	struct bytes host;

	if (!can_be_target(site->name))
		dns_report_note(&c->report,
		                "The frontends have no host name in public_name, so these records assume mail.DOMAIN.");
	else if (site->service_address.n > 0)
		collect_service_host(c);
	else if (site->mx_hosts.n > 0 && !words_have(site->mx_hosts, site->name))
		dns_report_note(&c->report, "%.*s also needs an A or AAAA record for each frontend.",
		                BYTES_FMT(site->name));
	for (struct bytes rest = site->mx_hosts.n == 0 && can_be_target(site->name) ? site->name : site->mx_hosts;
	     words_next(&rest, &host);) {
		if (site->service_address.n > 0 && bytes_equal_nocase(host, site->name))
			continue;
		dns_report_note(&c->report, "%.*s also needs an A or AAAA record, and a PTR record for its address.",
		                BYTES_FMT(host));
		dns_report_add_host(&c->report, host, true);
	}
	if (!site->has_signer && c->shared_key.n == 0)
		dns_report_note(
			&c->report,
			"There is no DKIM record, because the frontend has no dkim_signer, or its host has no such account.");
	buffer_clear(&c->policy);
	if (site->mta_sts.n > 0 && can_be_target(site->name))
		mode = mx_hosts_policy(c->txn, site->mta_sts, site->mx_hosts, site->name, site->former_mx_hosts,
		                       &c->policy);
	if (mode != NULL)
		dns_report_note(&c->report, "The MTA-STS policy is in the mode %s.", mode);
	for (struct bytes rest = site->mx_hosts; words_next(&rest, &host);) {
		if (!mx_hosts_is_trusted(c->txn, host))
			dns_report_note(&c->report,
			                "No public certificate is known for %.*s, so the policy cannot be enforced.",
			                BYTES_FMT(host));
		mx_hosts_each(c->txn, host, collect_mx_host, c);
	}
}

static bool collect_records(void *arg, struct registry_txn *t, struct fault *why)
{
	struct dns_command *c = arg;
	const char *main = config_string(c->config, "defaultdomain");
	struct bytes domain;

	c->txn = t;
	c->domain = NULL;
	c->report = (struct dns_report){ .arena = &c->arena };
	collect_site(c);
	if (c->operand.n > 0)
		return collect_domain(c, c->operand, NULL);
	if (main != NULL && domain_operand(main, &c->arena, &domain, NULL) && !domain_exists(t, domain))
		(void)collect_domain(c, domain, NULL);
	registry_list(t, DOMAIN_RECORDS, BYTES_NONE, BYTES_NONE, collect_domain, c);
	return c->domain != NULL ||
	       fault_set(why, FAULT_CLIENT, "the cluster has no domain yet; name one, as in `roost dns example.org`");
}

static int run_dns(const struct args *a)
{
	struct dns_command c = { .config = a->config };
	struct fault why;
	int status = 0;
	bool ok = (a->count == 0 || domain_operand(a->operands[0], &c.arena, &c.operand, &why)) &&
	          frontend_site_find(c.config, &c.arena, &c.site, &why) && read_shared_key(&c, &why);

	if (ok && c.operand.n > 0 && !c.site.has_signer && c.site.mx_hosts.n == 0)
		ok = collect_records(&c, NULL, &why);
	else if (ok)
		ok = registry_remote_once(a->config, collect_records, &c, &why);
	if (ok && args_has(a, "--check"))
		ok = dns_report_check(&c.report, a->config, a->out, &status, &why);
	else if (ok)
		dns_report_print(&c.report, a->out);
	buffer_fini(&c.shared_key);
	buffer_fini(&c.policy);
	arena_fini(&c.arena);
	return ok ? status : command_failed(&why);
}

/* clang-format off */
const struct cli_command roost_dns = {
	.name = "dns",
	.summary = "Print the DNS records that a domain needs",
	.operands = "[DOMAIN]",
	.description = "Prints the records for DOMAIN, or for all domains of the cluster, as lines of a zone file: MX, "
	               "SPF, DKIM, DMARC, MTA-STS, and those by which mail clients find their settings. TLSA records are "
	               "printed as comments, which say when they are safe to publish.\n\n"
	               "The names and ports are those of a running frontend, or of a frontend's configuration that `-C` "
	               "names.",
	.example = "roost dns example.org\nroost dns --check",
	.manual = "clients.md reference/dns.md",
	.options = OPTIONS(
		{ .name = "--check",
		  .help = "Compare them, and the hosts' addresses and reverse DNS, with what is published. The exit status "
		          "is 0 if all are right, 1 if one is missing or different, and otherwise 3 if one could not be "
		          "checked." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run_with_status = run_dns,
};
/* clang-format on */
