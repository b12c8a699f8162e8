/* cmd_archive_setup.c - `roost archive new-key|init|drop-holds`, which change the key file or the archive directly. */
#include <errno.h>
#include <sys/random.h>
#include <unistd.h>

#include "archive_relabel.h"
#include "archive_site.h"
#include "clock.h"
#include "command.h"
#include "file.h"
#include "keyring.h"
#include "object_store.h"
#include "registry_remote.h"
#include "storage_guard.h"
#include "time_option.h"
#include "utc.h"

static bool add_new_key_line(struct buffer *to, struct fault *why)
{
	struct seal_key key;
	char date[UTC_TEXT];

	if (getrandom(key.secret, sizeof(key.secret), 0) != (ssize_t)sizeof(key.secret))
		return fault_errno(why, FAULT_OPERATOR, errno, "no random bytes");
	buffer_add_hex(to, bytes_make(key.secret, sizeof(key.secret)));
	utc_text(clock_wall_s(), "%Y-%m-%d", date);
	buffer_addf(to, " # created on %s\n", date);
	return true;
}

/* The file is parsed first, so that a mistyped path does not change another file. */
static bool add_older_keys(const char *path, struct buffer *to, struct fault *why)
{
	const struct bytes bom = BYTES_LIT("\xef\xbb\xbf");
	struct keyring *keys = keyring_open(path, false, why);
	struct buffer old = { 0 };
	const bool ok = keys != NULL && file_read_all(path, KEY_FILE_SIZE_MAX - to->n, &old, NULL, why);

	buffer_add(to, bytes_from(buffer_bytes(&old), bytes_starts(buffer_bytes(&old), bom) ? bom.n : 0));
	buffer_fini(&old);
	keyring_close(&keys);
	return ok;
}

static bool run_archive_new_key(const struct args *a, struct fault *why)
{
	const char *path = a->operands[0];
	const bool exists = access(path, F_OK) == 0 || errno != ENOENT;
	struct buffer text = { 0 };
	const bool ok = add_new_key_line(&text, why) && (!exists || add_older_keys(path, &text, why)) &&
	                file_replace(path, buffer_bytes(&text), 0600, why);

	buffer_fini(&text);
	if (!ok)
		return false;
	printer_text(a->out, "%s %s\n", exists ? "added a new key to" : "created", path);
	if (bytes_ends(bytes_of(path), BYTES_LIT("recovery.key")))
		printer_text(
			a->out,
			"copy it to a safe place outside the cluster, and give it to no daemon\nrun `roost setup`, or set backup_public_key yourself\n");
	else
		printer_text(
			a->out,
			"copy it to every host that has archive_url or backup_url, and to a safe place outside the cluster\n");
	return true;
}

static bool run_on_archive(const struct args *a,
                           bool (*fn)(const struct args *a, struct archive *archive, struct fault *why),
                           struct fault *why)
{
	struct archive *archive;
	const bool ok = archive_open(a->config, &archive, why) &&
	                (archive != NULL
	                         ? fn(a, archive, why)
	                         : config_fault(a->config, "archive_url", why,
	                                        "is not set; use the configuration of a backend with an archive"));

	archive_close(&archive);
	return ok;
}

/* registry_update_fn. */
static bool read_archive_site(void *site, struct registry_txn *t, struct fault *why)
{
	const struct bytes id = bytes_of(archive_site_id(t));

	*(uint64_t *)site = id.n > 0 ? entry_hash(id) : 0;
	return true;
}

static bool init_archive_label(const struct args *a, struct archive *archive, struct fault *why)
{
	const char *url = object_store_url(archive->objects);
	const bool is_forced = args_has(a, "--force");
	struct archive_label label;
	uint64_t site = 0;

	if (config_is_set(a->config, "mupdate_server") &&
	    !registry_remote_once(a->config, read_archive_site, &site, why))
		return fault_context(why, "the cluster's id is not available");
	if (!archive_read_label(archive, &label, why)) {
		if (object_store_is_failing(archive->objects, why))
			return false;
		if (!is_forced)
			return fault_context(
				why, "the label is unreadable; check the key file, or replace the label with --force");
		label = (struct archive_label){ 0 };
	}
	if (label.site != 0 && label.site != site && !is_forced)
		return fault_set(
			why, FAULT_OPERATOR,
			"%s belongs to another cluster; choose another prefix, or use --force if that cluster no longer exists",
			url);
	/* Even the cluster's own label is replaced, because a member without archived mail may have recreated it. */
	if (!archive_relabel(archive, site, why))
		return false;
	printer_text(a->out, "%s now belongs to this cluster\n", url);
	return true;
}

static bool run_archive_init(const struct args *a, struct fault *why)
{
	return run_on_archive(a, init_archive_label, why);
}

static bool drop_old_holds(const struct args *a, struct archive *archive, struct fault *why)
{
	const int64_t before = (int64_t)args_number(a, "--before", 0), age = clock_wall_s() - before;
	size_t count;

	if (age < 0)
		return fault_set(why, FAULT_CLIENT,
		                 "--before is in the future, so current backups would lose archived mail");
	if (config_string(a->config, "backup_url") != NULL && (uint64_t)age < config_number(a->config, "backup_keep_s"))
		return fault_set(
			why, FAULT_CLIENT,
			"--before is within backup_keep_s, so the backups at backup_url could lose archived mail");
	if (!storage_guard_ask(a->config, &archive->standing, why) || !archive_drop_holds(archive, before, &count, why))
		return false;
	printer_text(a->out, "dropped %zu hold%s\n", count, count == 1 ? "" : "s");
	return true;
}

static bool run_archive_drop_holds(const struct args *a, struct fault *why)
{
	return run_on_archive(a, drop_old_holds, why);
}

/* clang-format off */
const struct cli_command roost_archive_new_key = {
	.name = "archive new-key",
	.summary = "Create a key file, or add a new key to it",
	.operands = "FILE",
	.description = "Writes a random key to the first line of FILE, and keeps the older keys. A new file has mode 0600. "
	               "Members whose `archive_key_file` it is use the key for new objects immediately.",
	.example = "roost archive new-key /etc/roost/archive.key",
	.effect = COMMAND_LOCAL,
	.run = run_archive_new_key,
};

const struct cli_command roost_archive_init = {
	.name = "archive init",
	.summary = "Label a member's archive as belonging to this cluster",
	.description = "Members label a new archive automatically. Use this command if `roost status` reports that the "
	               "label is lost, for example after you have replaced the disk of an archive directory. All members "
	               "that use the archive then check their objects again.",
	.example = "roost archive init -C /etc/roost/backend-backenda1.conf",
	.options = OPTIONS(
		{ .name = "--force",
		  .help = "Replace an unreadable label, or that of another cluster. That cluster must no longer exist." },
		OPTION_CONFIG),
	.config = INSTALLED_MEMBER,
	.effect = COMMAND_OPERATES,
	.run = run_archive_init,
};

const struct cli_command roost_archive_drop_holds = {
	.name = "archive drop-holds",
	.summary = "Stop keeping objects for backups that no longer exist",
	.description = "Each backup destination has a hold in the archive, which keeps the objects that its backups need. "
	               "The hold remains if you abandon the destination. This command drops the old holds of all servers "
	               "in the member's archive. Their backups may then lose archived mail.",
	.example = "roost archive drop-holds --before 2026-01-31",
	.options = OPTIONS(
		{ .name = "--before", .value = "TIME", .flags = OPTION_REQUIRED, .parse = time_option_parse,
		  .expects = TIME_OPTION_EXPECTS,
		  .help = "Drop the holds whose oldest backup is older than this: " TIME_OPTION_FORMS "." },
		OPTION_CONFIG),
	.config = INSTALLED_MEMBER,
	.effect = COMMAND_OPERATES,
	.run = run_archive_drop_holds,
};
/* clang-format on */
