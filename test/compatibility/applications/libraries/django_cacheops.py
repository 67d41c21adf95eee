"""django-cacheops. Its scripts compute the keys by which a change finds the queries to invalidate."""
import os

import django
from django.conf import settings
from django.core.management import call_command

settings.configure(
    INSTALLED_APPS=["django.contrib.contenttypes", "django.contrib.auth", "cacheops"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
    CACHEOPS_REDIS=os.environ["REDIS_URL"],
    CACHEOPS={"auth.group": {"ops": "all", "timeout": 600}},
)
django.setup()
call_command("migrate", verbosity=0)
groups = django.apps.apps.get_model("auth.Group").objects

for i in range(20):
    group = groups.create(name=f"old {i}")
    assert groups.get(pk=group.pk).name == f"old {i}"
    # An update invalidates nothing, so the old name shows that the query is cached.
    groups.filter(pk=group.pk).update(name="unseen")
    assert groups.get(pk=group.pk).name == f"old {i}"
    group.name = f"new {i}"
    group.save()
    assert groups.get(pk=group.pk).name == f"new {i}"
