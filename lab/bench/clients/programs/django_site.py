"""The Django client; session.go describes its input and output. With the argument "migrate", it runs Django's own migrations."""

import sys
from os import environ as env

import django
from django.conf import settings
from django.core.management import call_command
from django.db import Error, connection, models, transaction

migrate = sys.argv[1:] == ["migrate"]
settings.configure(
    DATABASES={"default": {"ENGINE": "django.db.backends.mysql",
                           **{key: env["DB_" + key] for key in ("HOST", "PORT", "USER", "PASSWORD", "NAME")}}},
    INSTALLED_APPS=["django.contrib." + app for app in ("auth", "contenttypes", "flatpages", "redirects", "sessions", "sites") if migrate],
    SECRET_KEY="benchmark",
)
django.setup()
if migrate:
    call_command("migrate", verbosity=0)
    sys.exit()


class Attempt(models.Model):
    attempt = models.BigIntegerField()

    class Meta:
        app_label = "bench"
        db_table = "attempts"


for attempt in sys.stdin:
    try:
        with transaction.atomic():
            Attempt.objects.create(attempt=int(attempt))
            print("commit", flush=True)
        print("ok", flush=True)
    except Error as e:
        if e.args[0] == 1213:
            print("deadlock", flush=True)
            continue
        connection.close()
        print("error", e, flush=True)
