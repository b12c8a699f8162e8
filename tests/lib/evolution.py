"""Drives Evolution Data Server as Evolution does when a user accepts an invitation in a mail. It needs a private session bus.

Usage: evolution.py URL USER PASSWORD. It opens the calendar, and prints the titles of its events. Then it reads commands as lines of JSON:
["accept", CALENDAR, ADDRESS], or ["await", TITLE], which polls the server. It prints the titles again after each."""
import importlib
import json
import sys
import time

import gi

VERSIONS = {"ECal": "2.0", "EDataServer": "1.2", "GLib": "2.0", "ICalGLib": "3.0"}
gi.require_versions(VERSIONS)
ECal, EDataServer, GLib, ICalGLib = (importlib.import_module(f"gi.repository.{name}") for name in VERSIONS)
NO_WAIT = 2 ** 32 - 1


def until(condition, what):
    deadline = time.monotonic() + 90
    while not (result := condition()):
        if time.monotonic() > deadline:
            sys.exit(f"timed out waiting until {what}")
        while GLib.MainContext.default().iteration(False):
            pass
        time.sleep(0.1)
    return result


def open_calendar(registry, url, user, password):
    source = EDataServer.Source.new_with_uid("roost", None)
    source.set_parent("caldav-stub")
    source.get_extension("Calendar").set_backend_name("caldav")
    source.get_extension("WebDAV Backend").set_uri(GLib.Uri.parse(url, GLib.UriFlags.NONE))
    source.get_extension("WebDAV Backend").set_calendar_auto_schedule(True)
    source.get_extension("Authentication").set_user(user)
    source.get_extension("Refresh").set_enabled(False)
    registry.commit_source_sync(source, None)
    source = until(lambda: registry.ref_source("roost"), "the calendar is registered")
    client = ECal.Client.connect_sync(source, ECal.ClientSourceType.EVENTS, NO_WAIT, None)
    credentials = EDataServer.NamedParameters.new()
    credentials.set("password", password)
    source.invoke_authenticate_sync(credentials, None)
    until(lambda: titles(client), "the first synchronization has found an event")
    return client


def titles(client):
    return sorted(event.get_summary() for event in client.get_object_list_sync("#t", None)[1])


def accept(client, text, address):
    invitation = ICalGLib.Component.new_from_string(text)
    event = invitation.get_first_real_component()
    attendee = event.get_first_property(ICalGLib.PropertyKind.ATTENDEE_PROPERTY)
    assert attendee.get_attendee() == f"mailto:{address}"
    attendee.set_parameter_from_string("PARTSTAT", "ACCEPTED")
    assert event.get_summary() not in titles(client)
    client.receive_objects_sync(invitation, ECal.OperationFlags.NONE, None)


def await_title(client, title):
    until(lambda: client.refresh_sync(None) and title in titles(client), f"the calendar has {title}")


def main():
    registry = EDataServer.SourceRegistry.new_sync(None)
    client = open_calendar(registry, *sys.argv[1:])
    print(json.dumps(titles(client)), flush=True)
    for command, *arguments in map(json.loads, sys.stdin):
        {"accept": accept, "await": await_title}[command](client, *arguments)
        print(json.dumps(titles(client)), flush=True)


if __name__ == "__main__":
    main()
