/* program_clamav.h - Debian's ClamAV, on the frontends' hosts of a site that has the setting virus_scanner. The rules
 * of setup_private.h apply. */
#ifndef ROOST_CLI_SETUP_PROGRAM_CLAMAV_H
#define ROOST_CLI_SETUP_PROGRAM_CLAMAV_H

#include "site_programs.h"

#define CLAMAV_UNIT "clamav-daemon"
#define CLAMAV_SOCKET "/run/clamav/clamd.ctl"
#define CLAMAV_FILE "clamav-unit.conf" /* a host's folder has it if the site scans for viruses */
#define CLAMAV_FILE_PATH "/etc/systemd/system/" CLAMAV_UNIT ".service.d/roost.conf"

bool clamav_is_planned(const struct setup *s);

/* Add to this host's RECORD what it lacks for scanning. */
void clamav_describe_host(struct setup *s, json_t *record);
/* Before the setting is turned on: whether all frontends' hosts can scan, as far as they have reported. */
bool clamav_check_hosts(struct setup *s, struct fault *why);
/* Before the folder FROM is installed: whether this host has the packages, if it is to begin scanning. */
bool clamav_check_packages(struct setup *s, const char *from, struct fault *why);

/* Give ClamAV the site's limits, start it, and wait until it scans. A failure is only a warning, because the filter
 * then defers mail, unless a trial of the settings is turning the scanner on. */
bool clamav_start(struct setup *s, const struct setup_folder *f, struct fault *why);
/* Remove setup's file if F lacks it. ClamAV keeps running, because other programs may use it. */
bool clamav_retire(struct setup *s, const struct setup_folder *f, struct fault *why);

#endif
