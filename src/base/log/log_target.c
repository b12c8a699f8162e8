/* log_target.c - how a line begins for each kind of reader, and the socket of syslog.
 *
 * The journal takes a line's level from a prefix on standard error (sd-daemon(3)). Syslog gets datagrams in the form of
 * syslog(3), which itself would wait for a reader that hangs. Each datagram is addressed by path, so a syslog daemon
 * may start late, or restart. Behind the prefix a line is the same everywhere, so one filter reads them all. */
#include "log_private.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "clock.h"
#include "utc.h"

/* Set before there are threads. */
static enum { TARGET_STDERR, TARGET_JOURNAL, TARGET_SYSLOG } log_target;
static int syslog_facility, syslog_fd = -1;
static struct sockaddr_un syslog_address = { .sun_family = AF_UNIX };

/* The variable is inherited also by processes whose standard error goes elsewhere. */
static bool is_stderr_the_journal(void)
{
	struct stat is;
	char own[48];

	if (fstat(STDERR_FILENO, &is) != 0)
		return false;
	(void)snprintf(own, sizeof(own), "%llu:%llu", (unsigned long long)is.st_dev, (unsigned long long)is.st_ino);
	return bytes_equal_str(bytes_of(getenv("JOURNAL_STREAM")), own);
}

const char *log_error_prefix(void)
{
	return is_stderr_the_journal() ? "<3>" : "";
}

/* RFC 5424 section 6.2.1 */
static int facility_number(struct bytes name)
{
	if (bytes_starts_nocase(name, BYTES_LIT("local")))
		return 16 + name.p[name.n - 1] - '0';
	return bytes_equal_nocase_str(name, "mail") ? 2 : 3;
}

void log_set_target(const char *target, const char *facility, const char *socket_path)
{
	if (strcasecmp(target, "journal") == 0 || (strcasecmp(target, "auto") == 0 && is_stderr_the_journal()))
		log_target = TARGET_JOURNAL;
	if (strcasecmp(target, "syslog") != 0)
		return;
	log_target = TARGET_SYSLOG;
	syslog_facility = facility_number(bytes_of(facility));
	(void)snprintf(syslog_address.sun_path, sizeof(syslog_address.sun_path), "%s", socket_path);
	syslog_fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	tzset();
}

void log_target_add_prefix(enum log_level level, struct buffer *line)
{
	static const int severities[] = { [LOG_ERROR] = 3, [LOG_WARNING] = 4, [LOG_INFO] = 6, [LOG_DEBUG] = 7 };

	if (log_target != TARGET_STDERR)
		buffer_addf(line, "<%d>", syslog_facility * 8 + severities[level]);
	if (log_target == TARGET_SYSLOG) {
		time_t now = (time_t)clock_wall_s();
		char text[UTC_TEXT] = "";
		struct tm tm;

		if (localtime_r(&now, &tm) != NULL)
			(void)strftime(text, sizeof(text), "%b %e %H:%M:%S ", &tm);
		buffer_addf(line, "%sroost[%ld]: ", text, (long)getpid());
	}
}

bool log_target_is_syslog(void)
{
	return log_target == TARGET_SYSLOG;
}

bool log_target_send(struct bytes line, bool may_wait)
{
	ssize_t n;

	do {
		n = sendto(syslog_fd, line.p, line.n - 1, MSG_NOSIGNAL | (may_wait ? 0 : MSG_DONTWAIT),
		           (const struct sockaddr *)&syslog_address, sizeof(syslog_address));
	} while (n < 0 && errno == EINTR);
	return n >= 0;
}
