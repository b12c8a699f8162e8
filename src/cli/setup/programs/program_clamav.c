/* program_clamav.c - checks that hosts can scan for viruses, and configures and starts ClamAV.
 *
 * Setup changes single lines of clamd.conf. That file can include no other, and Debian's AppArmor profile lets ClamAV
 * read no other. The package keeps these lines when it is upgraded. */
#include "program_clamav.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "clamav_client.h"
#include "clock.h"
#include "file.h"
#include "local_edits.h"
#include "resources.h"
#include "settings_trial.h"
#include "site_hosts.h"
#include "site_settings.h"
#include "words.h"

#define CLAMAV_SETTINGS_PATH "/etc/clamav/clamd.conf"
#define CLAMAV_SIGNATURES_DIR "/var/lib/clamav"
#define CLAMAV_ASK_MS 5000
#define CLAMAV_MAX_SCAN_MS 20000 /* below the timeout in rspamd-viruses.lua */
#define CLAMAV_MIN_FILE_MIB 100
#define CLAMAV_MARGIN_MIB 2  /* Postfix and the filter add fields, and encode long lines */
#define CLAMAV_SCAN_FACTOR 3 /* a message, its attachments and their content all count against MaxScanSize */
#define CLAMAV_MIN_MEMORY ((uint64_t)7 << 29) /* a host with 4 GB reports a little less */

static const struct scanner_need {
	const char *name;    /* in a host's record */
	const char *program; /* that shows that it is installed; NULL: it is the signatures */
	const char *lack, *advice;
} scanner_needs[] = {
	{ "rspamd", "rspamd", "Rspamd", "run `apt-get install rspamd` and `roost setup` there" },
	{ "clamav", "clamd", "ClamAV", "run `apt-get install clamav-daemon clamav-freshclam` there" },
	{ "signatures", NULL, "ClamAV's signatures",
	  "wait until freshclam has downloaded them (`journalctl -u clamav-freshclam`)" },
	{ 0 },
};

bool clamav_is_planned(const struct setup *s)
{
	const struct site_setting *x = settings_find(s->settings, &(struct setting_scope){ 0 }, "virus_scanner");

	return x != NULL && bytes_equal_nocase_str(bytes_of(x->value), "clamav");
}

/* ---- what a host lacks ---- */

/* These are the conditions of Debian's unit. */
static bool has_signature_file(struct setup *s, const char *name)
{
	static const char *const endings[] = { "cvd", "cld", "inc" };

	for (size_t i = 0; i < sizeof(endings) / sizeof(endings[0]); i++) {
		if (file_exists_in(CLAMAV_SIGNATURES_DIR, arena_printf(&s->arena, "%s.%s", name, endings[i])))
			return true;
	}
	return false;
}

/* NULL: this host has all. */
static const struct scanner_need *find_unmet_need(struct setup *s)
{
	for (const struct scanner_need *need = scanner_needs; need->name != NULL; need++) {
		if (need->program != NULL && setup_find_program(s, need->program) == NULL)
			return need;
		if (need->program == NULL && !(has_signature_file(s, "main") && has_signature_file(s, "daily")))
			return need;
	}
	return NULL;
}

static const struct scanner_need *find_reported_need(const json_t *record)
{
	for (const struct scanner_need *need = scanner_needs; need->name != NULL; need++) {
		if (strcmp(need->name, json_get_text(record, "scanner_lacks")) == 0)
			return need;
	}
	return NULL;
}

static bool report_unmet_need(const struct scanner_need *need, const char *host, struct fault *why)
{
	return fault_set(why, FAULT_OPERATOR, "virus_scanner needs %s on %s; %s", need->lack, host, need->advice);
}

void clamav_describe_host(struct setup *s, json_t *record)
{
	const struct scanner_need *need = find_unmet_need(s);

	registry_set_text(record, "scanner_lacks", bytes_of(need != NULL ? need->name : ""));
}

static bool refuse_scanner(const struct scanner_need *need, const char *host, const char *note, struct fault *why)
{
	return fault_set(why, FAULT_OPERATOR, "no host was changed, because %s lacks %s; %s%s", host, need->lack,
	                 need->advice, note);
}

/* A host that has not joined has no record, and is checked when it joins. A single host has no shared plan. */
bool clamav_check_hosts(struct setup *s, struct fault *why)
{
	const json_t *hosts = json_object_get(plan_summary(s), "hosts"), *host;
	const json_t *records = json_array_size(hosts) > 1 ? host_records_read(s) : NULL;
	const char *own = local_edits_own_host(s);
	const struct scanner_need *need = find_unmet_need(s);
	size_t i;

	if (need != NULL && own != NULL && setup_list_has(&s->frontends, own))
		return refuse_scanner(need, own, "", why);
	json_array_foreach (hosts, i, host) {
		const char *name = json_get_text(host, "name");

		if (host == plan_own_host(s) || !setup_list_has(&s->frontends, name))
			continue;
		need = find_reported_need(host_record_of(records, host));
		if (need != NULL)
			return refuse_scanner(need, name, ". That host then reports it within 15 seconds", why);
	}
	return true;
}

/* A host that follows the plan must not fail here, or it would continue to serve without scanning. Missing signatures
 * keep no host from joining or being restored, because their download may be refused for hours. */
bool clamav_check_packages(struct setup *s, const char *from, struct fault *why)
{
	const struct scanner_need *need;

	if (s->follows || !file_exists_in(from, CLAMAV_FILE) || setup_exists(CLAMAV_FILE_PATH))
		return true;
	need = find_unmet_need(s);
	if (need == NULL || need->program == NULL)
		return true;
	return report_unmet_need(need, setup_machine_name(s), why);
}

/* ---- clamd.conf ---- */

struct clamav_option {
	const char *name;
	const char *value;
	uint64_t min, max; /* a present number in this range stays; if MAX is 0, only VALUE does */
};

static bool is_suitable_value(const struct clamav_option *o, struct bytes value)
{
	const bool is_in_mib = bytes_ends(value, BYTES_LIT("M"));
	uint64_t number;

	if (o->max == 0)
		return bytes_equal_str(value, o->value);
	if (!bytes_to_u64(bytes_sub(value, 0, value.n - is_in_mib), UINT32_MAX, &number))
		return false;
	if (is_in_mib)
		number <<= 20;
	return number >= o->min && number <= o->max;
}

static struct bytes with_clamav_option(struct setup *s, struct bytes text, const struct clamav_option *o)
{
	struct buffer changed = { 0 };
	bool is_set = false;

	while (text.n > 0) {
		const struct bytes line = bytes_cut(&text, '\n');
		struct bytes rest = line, name;
		const bool is_option = words_next(&rest, &name) && bytes_equal_str(name, o->name);

		if (is_option && !is_suitable_value(o, bytes_trim(rest)))
			buffer_addf(&changed, "%s %s\n", o->name, o->value);
		else
			buffer_addf(&changed, "%.*s\n", BYTES_FMT(line));
		is_set |= is_option;
	}
	if (!is_set)
		buffer_addf(&changed, "%s %s\n", o->name, o->value);
	return arena_adopt(&s->arena, &changed);
}

static struct clamav_option clamav_size_option(struct setup *s, const char *name, uint64_t mib)
{
	return (struct clamav_option){ name, arena_printf(&s->arena, "%" PRIu64 "M", mib), mib << 20, UINT64_MAX };
}

static struct bytes with_site_limits(struct setup *s, struct bytes text, uint64_t max_message)
{
	const uint64_t file_mib = MAX(CLAMAV_MIN_FILE_MIB, (max_message >> 20) + CLAMAV_MARGIN_MIB);
	const struct clamav_option options[] = {
		clamav_size_option(s, "StreamMaxLength", file_mib),
		clamav_size_option(s, "MaxFileSize", file_mib),
		clamav_size_option(s, "MaxScanSize", CLAMAV_SCAN_FACTOR * file_mib),
		{ "MaxScanTime", arena_printf(&s->arena, "%d", CLAMAV_MAX_SCAN_MS), 1, CLAMAV_MAX_SCAN_MS },
		{ .name = "AlertExceedsMax", .value = "true" },
		{ .name = "ScanMail", .value = "true" },
	};

	for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++)
		text = with_clamav_option(s, text, &options[i]);
	return text;
}

static bool configure_clamav(struct setup *s, struct fault *why)
{
	struct bytes present, wanted;
	struct config *frontend;

	if (!setup_read(s, CLAMAV_SETTINGS_PATH, &present, why))
		return false;
	frontend = config_read(INSTALLED_DIR "/frontend.conf", why);
	if (frontend == NULL)
		return false;
	wanted = with_site_limits(s, present, config_number(frontend, "maxmessagesize"));
	config_free(&frontend);
	if (bytes_equal(wanted, present))
		return true;
	if (!setup_unit_mark(s, CLAMAV_UNIT, why) || !file_replace(CLAMAV_SETTINGS_PATH, wanted, 0644, why))
		return false;
	(void)printf(CLAMAV_SETTINGS_PATH ": has the limits for the site's mail now\n");
	return true;
}

/* ---- the unit ---- */

/* The socket accepts connections while ClamAV loads its signatures. */
static bool await_clamav(struct setup *s, struct fault *why)
{
	const struct clamav_request request = { .socket_path = CLAMAV_SOCKET, .timeout_ms = CLAMAV_ASK_MS };
	const uint64_t end = clock_mono_ms() + s->wait_s * 1000;
	int64_t published_s;

	while (!clamav_check(&request, &published_s, why)) {
		if (setup_unit_stays_stopped(s, CLAMAV_UNIT))
			return true;
		if (setup_unit_is_stopped(s, CLAMAV_UNIT) || !setup_pause_until(end))
			return fault_context(why, "ClamAV does not work (see `journalctl -u " CLAMAV_UNIT "`)");
	}
	return true;
}

static bool run_clamav(struct setup *s, struct fault *why)
{
	const struct scanner_need *need = find_unmet_need(s);

	/* It gets its limits even without signatures, because the operator will start it. */
	if ((need == NULL || need->program == NULL) && !configure_clamav(s, why))
		return false;
	if (need != NULL)
		return report_unmet_need(need, setup_machine_name(s), why);
	if (!setup_unit_is_marked(s, CLAMAV_UNIT))
		return setup_unit_refresh(s, "start", CLAMAV_UNIT, why);
	if (setup_run(s, SETUP_ARGS("systemctl", "daemon-reload"), NULL, why) == NULL)
		return false;
	if (!setup_unit_refresh(s, "restart", CLAMAV_UNIT, why) || !await_clamav(s, why))
		return false;
	return setup_unit_unmark(s, CLAMAV_UNIT, why);
}

bool clamav_start(struct setup *s, const struct setup_folder *f, struct fault *why)
{
	const bool is_new = setup_is_new(f, CLAMAV_FILE);

	if (is_new && resources_memory() < CLAMAV_MIN_MEMORY)
		(void)printf("warning: ClamAV needs up to 3 GB of memory, and this host has less than 4 GB.\n");
	if (run_clamav(s, why)) {
		setup_unit_print_state(s, CLAMAV_UNIT);
		return true;
	}
	if (is_new && settings_trial_id(s) != 0)
		return false;
	(void)printf("warning: this host defers mail until ClamAV works: %s\n", why->what);
	return true;
}

bool clamav_retire(struct setup *s, const struct setup_folder *f, struct fault *why)
{
	if (setup_folder_find(f, CLAMAV_FILE) != NULL || !setup_exists(CLAMAV_FILE_PATH))
		return true;
	if (!setup_unit_unmark(s, CLAMAV_UNIT, why) || !file_remove_in(INSTALLED_DIR "/.setup", CLAMAV_FILE, why))
		return false;
	if (unlink(CLAMAV_FILE_PATH) != 0)
		return fault_errno(why, FAULT_OPERATOR, errno, CLAMAV_FILE_PATH ": cannot remove");
	(void)printf(CLAMAV_UNIT ": is no longer used. To free its memory, run `systemctl disable --now " CLAMAV_UNIT
	                         "`.\n");
	return setup_run(s, SETUP_ARGS("systemctl", "daemon-reload"), NULL, why) != NULL;
}
