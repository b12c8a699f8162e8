/* dns_report.h - collects what `roost dns` has to say, and prints or checks it. */
#ifndef ROOST_CLI_DOMAINS_DNS_REPORT_H
#define ROOST_CLI_DOMAINS_DNS_REPORT_H

#include "dns_records.h"
#include "printer.h"

#define DNS_EXIT_UNKNOWN 3

struct dns_item;
struct dns_items {
	struct dns_item *first, *last;
};

/* Set ARENA, which gets all memory, and leave the rest zero. */
struct dns_report {
	struct arena *arena;
	struct dns_items notes, records, optional, hosts, keyless;
};

void dns_report_note(struct dns_report *r, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* The texts must be in the arena. Without a DOMAIN, it is a record that must not be published unread. */
void dns_report_add(struct dns_report *r, const char *domain, const struct dns_record *record);
/* The site signs mail, but DOMAIN has no key. The check reports its record as missing. */
void dns_report_add_keyless(struct dns_report *r, const char *domain, bool exists);
/* HOST needs an address, and reverse DNS if it SENDS mail. Only the first call for a host counts. */
void dns_report_add_host(struct dns_report *r, struct bytes host, bool sends);
/* HOST needs exactly the words ADDRESSES, or any if they are empty. It counts as a call of dns_report_add_host(). */
void dns_report_add_service_host(struct dns_report *r, struct bytes host, struct bytes addresses);

void dns_report_print(const struct dns_report *r, struct printer *out);
/* Look everything up, print the outcome, and set the exit status. False with WHY: the configuration is wrong. */
bool dns_report_check(const struct dns_report *r, const struct config *config, struct printer *out, int *status_r,
                      struct fault *why);

#endif
