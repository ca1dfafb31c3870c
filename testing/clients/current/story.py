"""A gallery's life with the current Azure SDK for Python and azure-identity. TestCurrentClients sets the environment."""
import datetime
import os

from azure.core.exceptions import HttpResponseError
from azure.identity import ClientSecretCredential
from azure.mgmt.compute import ComputeManagementClient, models as m
from azure.mgmt.resource.resources import ResourceManagementClient
from azure.mgmt.resource.resources.models import ResourceGroup

ENV = os.environ
BASE = ENV["LOGGIA_ADDRESS"]
HOME, SECOND, THIRD = ENV["STORY_REGIONS"].split(",")
GROUP, GALLERY = "rg-python", "gal_python"
IMAGE = GROUP, GALLERY, "debian"
VERSION = *IMAGE, "1.0.0"
END_OF_LIFE = datetime.datetime(2099, 1, 1, tzinfo=datetime.timezone.utc)


def connect(client, tenant, client_id, secret, subscription):
    credential = ClientSecretCredential(ENV[tenant], ENV[client_id], ENV[secret], authority=BASE,
                                        disable_instance_discovery=True)
    return client(credential, ENV[subscription], base_url=BASE, credential_scopes=[BASE + "/.default"], polling_interval=1)


OWNER = "LOGGIA_TENANT", "LOGGIA_CLIENT_ID", "LOGGIA_CLIENT_SECRET", "LOGGIA_SUBSCRIPTION"
groups = connect(ResourceManagementClient, *OWNER).resource_groups
compute = connect(ComputeManagementClient, *OWNER)
consumer = connect(ComputeManagementClient, "CONSUMER_TENANT", "CONSUMER_ID", "CONSUMER_SECRET", "CONSUMER_SUBSCRIPTION")
versions = compute.gallery_image_versions


def assert_refused(status, code, request, *args):
    try:
        request(*args)
    except HttpResponseError as e:
        assert (e.status_code, e.error.code) == (status, code), e
    else:
        raise AssertionError(f"not refused, want {status} {code}")


def publish(group, gallery):
    groups.create_or_update(group, ResourceGroup(location=HOME))
    compute.galleries.begin_create_or_update(group, gallery, m.Gallery(location=HOME)).result()
    compute.gallery_images.begin_create_or_update(group, gallery, "debian", m.GalleryImage(
        location=HOME, os_type="Linux", os_state="Generalized", hyper_v_generation="V2",
        identifier=m.GalleryImageIdentifier(publisher="p", offer="o", sku="s"))).result()
    snapshot = compute.snapshots.begin_create_or_update(group, "copy", m.Snapshot(
        location=HOME, creation_data=m.CreationData(create_option="Copy", source_resource_id=ENV["STORY_SNAPSHOT"]))).result()
    version = versions.begin_create_or_update(group, gallery, "debian", "1.0.0", m.GalleryImageVersion(
        location=HOME,
        storage_profile=m.GalleryImageVersionStorageProfile(
            os_disk_image=m.GalleryOSDiskImage(source=m.GalleryDiskImageSource(id=snapshot.id))),
        publishing_profile=m.GalleryImageVersionPublishingProfile(end_of_life_date=END_OF_LIFE, target_regions=[
            m.TargetRegion(name=HOME, regional_replica_count=2), m.TargetRegion(name=SECOND)]))).result()
    assert (version.provisioning_state, version.publishing_profile.end_of_life_date) == ("Succeeded", END_OF_LIFE), version


def update():
    version = versions.get(*VERSION)
    version.publishing_profile.target_regions.append(m.TargetRegion(name=THIRD))
    versions.begin_create_or_update(*VERSION, version).result()
    versions.begin_update(*VERSION, m.GalleryImageVersionUpdate(tags={"a": "b"})).result()
    version = versions.get(*VERSION, expand="ReplicationStatus")
    states = {row.region: row.state for row in version.replication_status.summary}
    assert (version.tags, states) == ({"a": "b"}, dict.fromkeys([HOME, SECOND, THIRD], "Completed")), version
    assert len({s.name for s in compute.snapshots.list_by_resource_group("rg-pages")}) == int(ENV["STORY_PAGED"])


def application():
    app = GROUP, GALLERY, "agent"
    compute.gallery_applications.begin_create_or_update(*app, m.GalleryApplication(location=HOME, supported_os_type="Linux")).result()
    version = compute.gallery_application_versions.begin_create_or_update(*app, "1.0.0", m.GalleryApplicationVersion(
        location=HOME, publishing_profile=m.GalleryApplicationVersionPublishingProfile(
            source=m.UserArtifactSource(media_link=ENV["STORY_PACKAGE"]),
            manage_actions=m.UserArtifactManage(install="i", remove="r")))).result()
    assert version.provisioning_state == "Succeeded", version
    compute.gallery_application_versions.begin_delete(*app, "1.0.0").result()
    compute.gallery_applications.begin_delete(*app).result()


def update_gallery(**properties):
    return compute.galleries.begin_update(GROUP, GALLERY, m.GalleryUpdate(**properties)).result()


def share(operation, **more):
    compute.gallery_sharing_profile.begin_update(GROUP, GALLERY, m.SharingUpdate(operation_type=operation, **more)).result()


def sharing():
    update_gallery(sharing_profile=m.SharingProfile(permissions="Groups"))
    share("Add", groups=[m.SharingProfileGroup(type="Subscriptions", ids=[ENV["CONSUMER_SUBSCRIPTION"]])])
    [shared] = consumer.shared_galleries.list(SECOND)
    [image] = consumer.shared_gallery_images.list(SECOND, shared.name)
    assert consumer.shared_gallery_image_versions.get(SECOND, shared.name, image.name, "latest").name == "1.0.0"
    share("Reset")
    assert not list(consumer.shared_galleries.list(SECOND))

    update_gallery(sharing_profile=m.SharingProfile(permissions="Community", community_gallery_info=m.CommunityGalleryInfo(
        publisher_uri="https://example.org", publisher_contact="a@example.org", eula="terms", public_name_prefix="python")))
    share("EnableCommunity")
    [name] = compute.galleries.get(GROUP, GALLERY).sharing_profile.community_gallery_info.public_names
    assert [v.name for v in consumer.community_gallery_image_versions.list(SECOND, name, "debian")] == ["1.0.0"]
    share("Reset")


def soft_delete():
    def deleted():
        return [v.name for v in compute.soft_deleted_resource.list_by_artifact_name(GROUP, GALLERY, "images", "debian")]

    update_gallery(soft_delete_policy=m.SoftDeletePolicy(is_soft_delete_enabled=True))
    versions.begin_delete(*VERSION).result()
    assert deleted() == ["1.0.0"]
    restored = versions.begin_create_or_update(*VERSION, m.GalleryImageVersion(location=HOME, restore=True)).result()
    assert restored.tags == {"a": "b"}, restored
    assert_refused(409, "CannotDeleteResource", compute.gallery_images.begin_delete, *IMAGE)
    versions.begin_delete(*VERSION, bypass_soft_delete=True).result()
    assert deleted() == []


def delete():
    compute.gallery_images.begin_delete(*IMAGE).result()
    compute.galleries.begin_delete(GROUP, GALLERY).result()
    assert_refused(404, "ResourceNotFound", compute.galleries.get, GROUP, GALLERY)
    groups.begin_delete(GROUP).result()
    assert not groups.check_existence(GROUP)


publish(GROUP, GALLERY)
for step in update, application, sharing, soft_delete, delete:
    print(step.__name__, flush=True)
    step()
publish("rg-keep-python", "keep_python")
