/* cmd_dns.c - `roost dns`: prints the records that domains need, from a frontend's public name and ports. */
#include <errno.h>
#include <string.h>

#include "cluster.h"
#include "command.h"
#include "dns_records.h"
#include "domain_edit.h"
#include "file.h"
#include "http_get.h"
#include "ical.h"
#include "registry_remote.h"

#define FRONTEND_TIMEOUT_MS 3000
#define MAX_DKIM_SIZE 4096

struct dns_command {
	struct printer *out;
	const struct config *config;
	struct arena arena;
	struct public_site site;
	struct buffer dkim;
	json_t *domains;     /* an array of strings */
	const char *domain;  /* that is being printed */
	const char *purpose; /* of the previous record */
};

static struct bytes copy_member(struct dns_command *c, const json_t *object, const char *key)
{
	return arena_copy(&c->arena, bytes_of(json_string_value(json_object_get(object, key))));
}

/* False: the frontend does not answer, or is of an earlier release. */
static bool ask_frontend(struct dns_command *c, const struct cluster_node *front)
{
	struct buffer body = { 0 };
	json_t *page = NULL;
	const json_t *public;

	if (front->is_up && http_get(front->at.at[SERVICE_ADMIN], "/status.json", FRONTEND_TIMEOUT_MS, &body) == 200)
		page = json_loadb((const char *)body.p, body.n, 0, NULL);
	public = json_object_get(page, "public");
	c->site.name = copy_member(c, public, "name");
	c->site.submission_server = copy_member(c, public, "submission_server");
	c->site.has_caldav = json_is_true(json_object_get(public, "caldav"));
	c->site.has_carddav = json_is_true(json_object_get(public, "carddav"));
	for (enum public_service s = 0; s < PUBLIC_SERVICE_COUNT; s++)
		c->site.ports[s] = (unsigned)json_integer_value(json_object_get(public, public_service_name(s)));
	json_decref(page);
	buffer_fini(&body);
	return public != NULL;
}

static bool find_public_site(struct dns_command *c, struct fault *why)
{
	struct cluster cluster;
	bool found = false;

	/* Only a frontend's configuration has the public ports. A backend may have the proxy's account, too. */
	if (config_is_set(c->config, "proxy_authname") && !config_is_set(c->config, "servername")) {
		c->site = public_site_of(c->config);
		c->site.has_caldav = c->site.has_caldav && ical_is_built();
		return public_site_check_config(c->config, why);
	}
	if (!cluster_read(c->config, &cluster, why))
		return false;
	for (size_t i = 0; !found && i < cluster.front_count; i++)
		found = ask_frontend(c, &cluster.fronts[i]);
	cluster_fini(&cluster);
	return found || fault_set(why, FAULT_TRANSIENT,
	                          "no frontend has reported its public name and ports; start or upgrade one, or name "
	                          "its configuration with -C");
}

static bool read_dkim_key(struct dns_command *c, struct fault *why)
{
	int error;

	return file_read_all(arena_printf(&c->arena, "%s/dkim.txt", installed_dir()), MAX_DKIM_SIZE, &c->dkim, &error,
	                     why) ||
	       error == ENOENT;
}

static bool collect_domain(void *domains, struct bytes domain, const json_t *record)
{
	(void)record;
	(void)json_array_append_new(domains, json_stringn((const char *)domain.p, domain.n));
	return true;
}

static bool collect_domains(void *arg, struct registry_txn *t, struct fault *why)
{
	struct dns_command *c = arg;
	const char *main = config_string(c->config, "defaultdomain");
	struct bytes domain;

	(void)json_array_clear(c->domains);
	if (main != NULL && domain_operand(main, &c->arena, &domain, NULL) && !domain_exists(t, domain))
		(void)collect_domain(c->domains, domain, NULL);
	registry_list(t, DOMAIN_RECORDS, BYTES_NONE, BYTES_NONE, collect_domain, c->domains);
	return json_array_size(c->domains) > 0 ||
	       fault_set(why, FAULT_CLIENT, "the cluster has no domain yet; name one, as in `roost dns example.org`");
}

static bool choose_domains(struct dns_command *c, const struct args *a, struct fault *why)
{
	struct bytes domain;

	if (a->count == 0)
		return registry_remote_once(c->config, collect_domains, c, why);
	return domain_operand(a->operands[0], &c->arena, &domain, why) && collect_domain(c->domains, domain, NULL);
}

static bool can_be_target(struct bytes host)
{
	return public_host_is_valid(host) && !public_host_is_address(host);
}

static void print_note(struct dns_command *c, const char *text)
{
	PRINTER_ROW(c->out, cell_str(text));
	printer_text(c->out, "; %s\n", text);
}

/* What the records cannot say. */
static void print_notes(struct dns_command *c)
{
	static const struct table_column columns[] = { { "text", NULL, 0, false }, { 0 } };

	printer_list(c->out, "notes", columns);
	if (can_be_target(c->site.name))
		print_note(c, arena_printf(&c->arena,
		                           "%.*s also needs an A or AAAA record, and a PTR record for its address.",
		                           BYTES_FMT(c->site.name)));
	else
		print_note(c, "The frontends have no host name in public_name, so these records assume mail.DOMAIN.");
	if (c->dkim.n == 0)
		print_note(c, arena_printf(&c->arena, "There is no DKIM record, because this host has no %s/dkim.txt.",
		                           installed_dir()));
}

static void print_record(void *arg, const struct dns_record *r)
{
	struct dns_command *c = arg;
	struct buffer value = { 0 };

	PRINTER_ROW(c->out, cell_str(c->domain), cell_str(r->name), cell_str(r->type), cell_str(r->value),
	            cell_str(r->purpose));
	if (strcmp(r->purpose, c->purpose) != 0)
		printer_text(c->out, "; %s\n", r->purpose);
	c->purpose = r->purpose;
	dns_record_write_value(r, &value);
	printer_text(c->out, "%-*s IN %-5s %.*s\n", (int)(strlen(c->domain) + strlen("_autodiscover._tcp..")), r->name,
	             r->type, BYTES_FMT(buffer_bytes(&value)));
	buffer_fini(&value);
}

static void print_records(struct dns_command *c)
{
	static const struct table_column columns[] = {
		{ "domain", NULL, 0, false }, { "name", NULL, 0, false },    { "type", NULL, 0, false },
		{ "value", NULL, 0, false },  { "purpose", NULL, 0, false }, { 0 },
	};

	printer_list(c->out, "records", columns);
	for (size_t i = 0; i < json_array_size(c->domains); i++) {
		struct public_site site = c->site;

		c->domain = json_string_value(json_array_get(c->domains, i));
		c->purpose = "";
		if (!can_be_target(site.name))
			site.name = bytes_of(arena_printf(&c->arena, "mail.%s", c->domain));
		if (!can_be_target(site.submission_server))
			site.submission_server = BYTES_NONE;
		printer_text(c->out, "\n");
		dns_records_list(&site, bytes_of(c->domain), bytes_trim(buffer_bytes(&c->dkim)), print_record, c);
	}
}

static int run_dns(const struct args *a)
{
	struct dns_command c = { .out = a->out, .config = a->config, .domains = json_array() };
	struct fault why;
	const bool ok = choose_domains(&c, a, &why) && find_public_site(&c, &why) && read_dkim_key(&c, &why);

	if (ok) {
		print_notes(&c);
		print_records(&c);
	}
	json_decref(c.domains);
	buffer_fini(&c.dkim);
	arena_fini(&c.arena);
	return ok ? 0 : command_failed(&why);
}

/* clang-format off */
const struct cli_command roost_dns = {
	.name = "dns",
	.summary = "Print the DNS records that a domain needs",
	.operands = "[DOMAIN]",
	.description = "Prints the records for DOMAIN, or for all domains of the cluster, as lines of a zone file: MX, "
	               "SPF, DKIM, DMARC, and those by which mail clients find their settings. It does not check which "
	               "records exist.\n\n"
	               "The names and ports are those of a running frontend, or of a frontend's configuration that `-C` "
	               "names. The DKIM key is read from `/etc/roost/dkim.txt`.",
	.example = "roost dns example.org",
	.manual = "clients.md",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.run = run_dns,
};
/* clang-format on */
