/* dns_report.c - the optional records are comments in the text and a list of their own in JSON, so that a script that
 * publishes the output leaves them out. */
#include "dns_report.h"

#include <string.h>

#include "dns_check.h"

/* A note has only a purpose, a domain without a key its cure there, and a host a name and the addresses it needs. */
struct dns_item {
	struct dns_item *next;
	const char *domain;
	struct dns_record record;
	bool sends;
};

struct dns_tally {
	struct printer *out;
	struct dns_resolver resolver;
	size_t counts[DNS_DIFFERENT + 1];
};

static void append_dns_item(struct dns_report *r, struct dns_items *list, struct dns_item item)
{
	struct dns_item *copy = arena_alloc(r->arena, sizeof(*copy));

	*copy = item;
	*(list->last != NULL ? &list->last->next : &list->first) = copy;
	list->last = copy;
}

void dns_report_note(struct dns_report *r, const char *format, ...)
{
	struct buffer text = { 0 };
	va_list ap;

	va_start(ap, format);
	buffer_vaddf(&text, format, ap);
	va_end(ap);
	append_dns_item(r, &r->notes, (struct dns_item){ .record.purpose = arena_adopt_str(r->arena, &text) });
}

void dns_report_add(struct dns_report *r, const char *domain, const struct dns_record *record)
{
	append_dns_item(r, domain != NULL ? &r->records : &r->optional,
	                (struct dns_item){ .domain = domain, .record = *record });
}

void dns_report_add_keyless(struct dns_report *r, const char *domain, bool exists)
{
	const char *cure = arena_printf(r->arena, "%s has no DKIM key. Run `roost %s create %s`.", domain,
	                                exists ? "dkim" : "domain", domain);

	dns_report_note(r, "%s", cure);
	append_dns_item(r, &r->keyless, (struct dns_item){ .domain = domain, .record.purpose = cure });
}

void dns_report_add_host(struct dns_report *r, struct bytes host, bool sends)
{
	for (const struct dns_item *i = r->hosts.first; i != NULL; i = i->next) {
		if (bytes_equal_nocase_str(host, i->record.name))
			return;
	}
	append_dns_item(r, &r->hosts,
	                (struct dns_item){ .record = { .name = arena_str(r->arena, host), .value = "" },
	                                   .sends = sends });
}

void dns_report_add_service_host(struct dns_report *r, struct bytes host, struct bytes addresses)
{
	append_dns_item(r, &r->hosts,
	                (struct dns_item){ .record = { .name = arena_str(r->arena, host),
	                                               .value = arena_str(r->arena, addresses) } });
}

static void print_dns_records(const struct dns_items *list, const char *key, struct printer *out)
{
	static const struct table_column columns[] = {
		{ "domain", NULL, 0, false }, { "name", NULL, 0, false },    { "type", NULL, 0, false },
		{ "value", NULL, 0, false },  { "purpose", NULL, 0, false }, { 0 },
	};
	struct buffer value = { 0 };

	printer_list(out, key, columns);
	for (const struct dns_item *i = list->first, *previous = NULL; i != NULL; previous = i, i = i->next) {
		const struct dns_record *r = &i->record;
		const bool is_first = previous == NULL || previous->domain != i->domain;

		PRINTER_ROW(out, cell_str(i->domain), cell_str(r->name), cell_str(r->type), cell_str(r->value),
		            cell_str(r->purpose));
		if (is_first || strcmp(r->purpose, previous->record.purpose) != 0)
			printer_text(out, "%s; %s\n", is_first ? "\n" : "", r->purpose);
		buffer_clear(&value);
		dns_record_write_value(r, &value);
		printer_text(out, "%s%-*s IN %-5s %.*s\n", i->domain == NULL ? "; " : "",
		             (int)(bytes_of(i->domain).n + strlen("_autodiscover._tcp..")), r->name, r->type,
		             BYTES_FMT(buffer_bytes(&value)));
	}
	buffer_fini(&value);
}

static void print_dns_notes(const struct dns_report *r, struct printer *out)
{
	static const struct table_column columns[] = { { "text", NULL, 0, false }, { 0 } };

	printer_list(out, "notes", columns);
	for (const struct dns_item *i = r->notes.first; i != NULL; i = i->next) {
		PRINTER_ROW(out, cell_str(i->record.purpose));
		printer_text(out, "; %s\n", i->record.purpose);
	}
}

void dns_report_print(const struct dns_report *r, struct printer *out)
{
	print_dns_notes(r, out);
	print_dns_records(&r->records, "records", out);
	print_dns_records(&r->optional, "optional", out);
}

static void print_verdict(struct dns_tally *t, const char *domain, const struct dns_record *r, struct dns_verdict v)
{
	const bool is_unused = r->is_optional && v.state == DNS_MISSING;

	t->counts[v.state] += !is_unused;
	PRINTER_ROW(t->out, cell_str(domain), cell_str(r->name), cell_str(r->type), cell_str(r->value),
	            cell_str(r->purpose), cell_bool(r->is_optional), cell_str(dns_state_name(v.state)),
	            cell_str(v.found), cell_str(v.detail));
	printer_text(t->out, "%-9s  %-5s  %s%s%s\n", dns_state_name(v.state), r->type, r->name,
	             is_unused || v.detail[0] != '\0' ? ": " : "", is_unused ? "it is optional" : v.detail);
	if (v.state > DNS_UNKNOWN && !is_unused && r->value[0] != '\0')
		printer_text(t->out, "%18sneeded: %s\n", "", r->value);
	if (v.state != DNS_RIGHT && v.found[0] != '\0')
		printer_text(t->out, "%18sfound:  %s\n", "", v.found);
}

static void check_dns_host(struct dns_tally *t, const struct dns_item *host)
{
	const char *name = arena_printf(&t->resolver.arena, "%s.", host->record.name);

	print_verdict(t, NULL,
	              &(struct dns_record){ .name = name,
	                                    .type = "A",
	                                    .value = host->record.value,
	                                    .purpose = "The host's addresses, in A or AAAA records" },
	              dns_check_addresses(&t->resolver, host->record.name, host->record.value));
	if (host->sends)
		print_verdict(t, NULL,
		              &(struct dns_record){ .name = name,
		                                    .type = "PTR",
		                                    .value = name,
		                                    .purpose = "Reverse DNS for each of the host's addresses" },
		              dns_check_reverse(&t->resolver, host->record.name));
}

static void announce_dns_records(struct dns_tally *t, const struct dns_items *list)
{
	for (const struct dns_item *i = list->first; i != NULL; i = i->next)
		dns_lookup_announce(&t->resolver, i->record.name, i->record.type);
}

/* Addresses are checked with their host. */
static void check_dns_records(struct dns_tally *t, const struct dns_items *list)
{
	for (const struct dns_item *i = list->first; i != NULL; i = i->next) {
		if (strcmp(i->record.type, "A") != 0 && strcmp(i->record.type, "AAAA") != 0)
			print_verdict(t, i->domain, &i->record, dns_check_record(&t->resolver, &i->record));
	}
}

static void check_dns_report(struct dns_tally *t, const struct dns_report *r)
{
	static const struct table_column columns[] = {
		{ "domain", NULL, 0, false },  { "name", NULL, 0, false },
		{ "type", NULL, 0, false },    { "value", NULL, 0, false },
		{ "purpose", NULL, 0, false }, { "optional", NULL, 0, false },
		{ "state", NULL, 0, false },   { "found", NULL, 0, false },
		{ "detail", NULL, 0, false },  { 0 },
	};

	announce_dns_records(t, &r->records);
	announce_dns_records(t, &r->optional);
	printer_list(t->out, "records", columns);
	for (const struct dns_item *i = r->hosts.first; i != NULL; i = i->next) {
		const char *name = arena_printf(&t->resolver.arena, "%s.", i->record.name);

		dns_lookup_announce(&t->resolver, name, "A");
		dns_lookup_announce(&t->resolver, name, "AAAA");
	}
	for (const struct dns_item *i = r->hosts.first; i != NULL; i = i->next)
		check_dns_host(t, i);
	check_dns_records(t, &r->records);
	for (const struct dns_item *i = r->keyless.first; i != NULL; i = i->next)
		print_verdict(t, i->domain,
		              &(struct dns_record){ .name = arena_printf(r->arena, "_domainkey.%s.", i->domain),
		                                    .type = "TXT",
		                                    .value = "",
		                                    .purpose = "DKIM" },
		              (struct dns_verdict){ DNS_MISSING, "", i->record.purpose });
	check_dns_records(t, &r->optional);
}

bool dns_report_check(const struct dns_report *r, const struct config *config, struct printer *out, int *status_r,
                      struct fault *why)
{
	struct dns_tally t = { .out = out };
	const bool ok = dns_resolver_init(&t.resolver, config, why);

	if (ok) {
		check_dns_report(&t, r);
		for (enum dns_state s = DNS_RIGHT; s <= DNS_DIFFERENT; s++) {
			printer_field(out, dns_state_name(s), cell_number(t.counts[s]));
			printer_text(out, "%s%zu %s", s == DNS_RIGHT ? "\n" : ", ", t.counts[s], dns_state_name(s));
		}
		printer_text(out, "\n");
		*status_r = t.counts[DNS_MISSING] + t.counts[DNS_DIFFERENT] > 0 ? 1
		            : t.counts[DNS_UNKNOWN] > 0                         ? DNS_EXIT_UNKNOWN
		                                                                : 0;
	}
	dns_resolver_fini(&t.resolver);
	return ok;
}
