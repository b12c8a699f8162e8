/* postfix_settings.h - the settings of the old site's Postfix that decide where the mail for an address has ended. */
#ifndef ROOST_CLI_POSTFIX_SETTINGS_H
#define ROOST_CLI_POSTFIX_SETTINGS_H

#include "site_import.h"

/* A domain whose addresses were the old host's system accounts. */
struct local_domain {
	struct site_import *run;
	const char *name; /* in lower case */
	bool is_clusters; /* Roost has this domain too */
	bool is_used;     /* a target is in it */
};

struct postfix_settings {
	const char *path;       /* of --postconf; NULL: the fields below are assumptions */
	const char *delimiters; /* recipient_delimiter */
	const char *origin;     /* the domain of a name without one, in lower case */
	bool has_origin;        /* ORIGIN is no assumption */
	struct map *local_domains;
	struct map *values; /* of the file, by name */
};

/* Read --postconf, which may be missing, and --local-domain. It changes nothing. False with WHY. */
bool postfix_settings_read(struct site_import *run, struct fault *why);
/* Find the local domains that are also the cluster's. Call it when the domains are imported. False with WHY. */
bool postfix_settings_look_up(struct site_import *run, struct fault *why);
/* Report the settings that Roost lacks, and the local domains that match nothing. */
void postfix_settings_report(struct site_import *run);

void postfix_add_local_domain(struct site_import *run, struct bytes domain);
/* DOMAIN may be in any case. NULL: it is not local. */
struct local_domain *postfix_local_domain(const struct site_import *run, struct bytes domain);
/* TEXT in lower case, as Postfix compares it. */
char *postfix_fold(struct arena *a, struct bytes text);

#endif
