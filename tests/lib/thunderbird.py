"""A headless Thunderbird, driven by Marionette. It looks up DNS records during discovery, which no preference prevents, so it must run within
network.loopback_only()."""
import json
import os
import pathlib
import socket

import scratch
from roost import PASSWORD, wait_for

PROGRAM = "/usr/lib/thunderbird/thunderbird"
PREFERENCES = {
    "marionette.port": 0, "mail.provider.suppress_dialog_on_startup": True, "mail.accounthub.enabled": False, "signon.rememberSignons": True,
    "calendar.timezone.useSystemTimezone": False, "calendar.timezone.local": "Europe/Berlin", "calendar.alarms.show": False,
    "offline.autoDetect": False, "network.manage-offline-status": False, "network.proxy.type": 0, "network.trr.mode": 5,
    "network.dns.disablePrefetch": True, "services.settings.server": "data:,", "browser.region.network.url": "", "toolkit.telemetry.server": "",
    "mailnews.auto_config_url": "", "mailnews.auto_config.addons_url": "", "media.gmp-manager.url": "", "devtools.console.stdout.chrome": True,
    **dict.fromkeys((
        "app.update.auto", "extensions.update.enabled", "extensions.systemAddon.update.enabled", "extensions.getAddons.cache.enabled",
        "extensions.blocklist.enabled", "datareporting.healthreport.uploadEnabled", "datareporting.policy.dataSubmissionEnabled",
        "toolkit.telemetry.unified", "network.captive-portal-service.enabled", "network.connectivity-service.enabled", "mailnews.start_page.enabled",
        "mail.inappnotifications.enabled", "browser.safebrowsing.malware.enabled", "browser.safebrowsing.phishing.enabled",
        "browser.safebrowsing.downloads.enabled", "browser.safebrowsing.blockedURIs.enabled", "browser.search.update", "dom.push.connection.enabled"), False)}
PRELUDE = """
const load = path => ChromeUtils.importESModule(`resource:///modules/${path}.sys.mjs`);
const { cal } = load("calendar/calUtils"), { MailServices } = load("MailServices");
const calendarAt = path => cal.manager.getCalendars().find(c => c.type == "caldav" && c.uri.filePath == path);
const bookAt = path => load("CardDAVDirectory").CardDAVDirectory.forFile(
    MailServices.ab.directories.find(d => d.getStringValue("carddav.url", "").endsWith(path)).fileName);
"""


class Thunderbird:
    """The profile of one user. Collections are named by their paths, and items by their UIDs."""

    def __init__(self):
        home = pathlib.Path(scratch.directory("roost-thunderbird."))
        (home / "user.js").write_text("".join(f"user_pref({json.dumps(name)}, {json.dumps(value)});\n" for name, value in PREFERENCES.items()))
        variables = {"HOME": str(home), "PATH": os.defpath, "LANG": "C.UTF-8", "MOZ_CRASHREPORTER_DISABLE": "1", "MOZ_REMOTE_ALLOW_SYSTEM_ACCESS": "1",
                     "DBUS_SESSION_BUS_ADDRESS": "disabled:", "DBUS_SYSTEM_BUS_ADDRESS": "disabled:"}
        with open(home / "log", "wb") as log:
            self.process = scratch.popen([PROGRAM, "--headless", "--marionette", "--no-remote", "--profile", home], env=variables, cwd=home,
                                         stdout=log, stderr=log)
        port = wait_for((home / "MarionetteActivePort").read_text, "Thunderbird listens", timeout=180)
        with socket.create_connection(("127.0.0.1", int(port)), timeout=180) as link:
            self.link = link.makefile("rwb")
        self.receive()
        self.command("WebDriver:NewSession", timeouts={"script": 120_000})
        self.command("Marionette:SetContext", value="chrome")

    def close(self):
        self.link.close()
        scratch.end_process(self.process)

    def receive(self):
        return json.loads(self.link.read(int(b"".join(iter(lambda: self.link.read(1) or b":", b":")))))

    def command(self, name, **parameters):
        text = json.dumps([0, 1, name, parameters]).encode()
        self.link.write(b"%d:%s" % (len(text), text))
        self.link.flush()
        _, _, error, result = self.receive()
        assert error is None, error
        return result

    def run(self, script, **variables):
        """The value of SCRIPT, which is the body of an asynchronous function."""
        function = f"async ({', '.join(variables)}) => {{ {PRELUDE} {script} }}"
        return self.command("WebDriver:ExecuteScript", script=f"return ({function})(...arguments)", args=list(variables.values()), sandbox="system")["value"]

    def subscribe(self, url, user):
        """Add all collections that are found from URL. Returns the name of each, and whether it is read-only."""
        return self.run("""
            const found = {};
            for (const calendar of await load("CalDavProvider").CalDavProvider.detectCalendars(name, password, url, true)) {
                found[calendar.uri.filePath] = [calendar.name, calendar.readOnly];
                calendar.setProperty("cache.enabled", true);
                cal.manager.registerCalendar(calendar);
            }
            for (const book of await load("CardDAVUtils").CardDAVUtils.detectAddressBooks(name, password, url, false, true)) {
                const synced = Promise.withResolvers(), observer = () => synced.resolve();
                Services.obs.addObserver(observer, "addrbook-directory-synced");
                found[book.url.pathname] = [book.name, book.create().readOnly];
                await synced.promise;
                Services.obs.removeObserver(observer, "addrbook-directory-synced");
            }
            return found;""", url=url, name=user.name, password=PASSWORD)

    def items(self, path):
        """Synchronize a calendar. Returns the text of each event and task."""
        return self.run("""
            const calendar = calendarAt(path), { ITEM_FILTER_TYPE_ALL, ITEM_FILTER_COMPLETED_ALL } = Ci.calICalendar;
            await calendar.refresh();
            const items = await calendar.getItemsAsArray(ITEM_FILTER_TYPE_ALL | ITEM_FILTER_COMPLETED_ALL, 0, null, null);
            return Object.fromEntries(items.map(item => [item.id, item.icalString]));""", path=path)

    def add(self, path, text):
        self.run("""
            const item = text.includes("BEGIN:VTODO") ? new (load("CalTodo").CalTodo)(text) : new (load("CalEvent").CalEvent)(text);
            await calendarAt(path).addItem(item);""", path=path, text=text)

    def edit(self, path, uid, script):
        """SCRIPT changes `item`."""
        self.run(f"""
            const calendar = calendarAt(path), old = await calendar.getItem(uid), item = old.clone();
            {script};
            await calendar.modifyItem(load("calendar/utils/calItipUtils").itip.prepareSequence(item, old), old);""", path=path, uid=uid)

    def delete(self, path, uid):
        self.run("await calendarAt(path).deleteItem(await calendarAt(path).getItem(uid));", path=path, uid=uid)

    def cards(self, path):
        """Synchronize an address book. Returns the name on each card."""
        return self.run("""
            await bookAt(path).syncWithServer();
            return Object.fromEntries(bookAt(path).childCards.map(card => [card.UID, card.displayName]));""", path=path)

    def edit_card(self, path, uid, script):
        """SCRIPT has `book`, and `card`, which is new if UID is unknown. Thunderbird sends changes in the background."""
        self.run(f"""
            const book = bookAt(path), card = book.getCard(uid) ?? Object.assign(new (load("AddrBookCard").AddrBookCard)(), {{ UID: uid }});
            {script};""", path=path, uid=uid)

    def busy_times(self, address, start, end):
        return self.run("""
            const periods = await new Promise(resolve => cal.freeBusyService.getFreeBusyIntervals(address, cal.createDateTime(start),
                cal.createDateTime(end), Ci.calIFreeBusyInterval.BUSY_ALL, { onResult: (operation, result) => resolve(result ?? []) }));
            return periods.filter(period => period.freeBusyType == Ci.calIFreeBusyInterval.BUSY)
                .map(({ interval }) => `${interval.start.icalString}/${interval.end.icalString}`);""", address=address, start=start, end=end)
