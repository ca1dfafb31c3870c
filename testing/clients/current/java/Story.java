import com.azure.core.management.AzureEnvironment;
import com.azure.core.management.Region;
import com.azure.core.management.exception.ManagementException;
import com.azure.core.management.profile.AzureProfile;
import com.azure.core.util.Context;
import com.azure.identity.ClientSecretCredentialBuilder;
import com.azure.resourcemanager.compute.ComputeManager;
import com.azure.resourcemanager.compute.fluent.ComputeManagementClient;
import com.azure.resourcemanager.compute.fluent.models.*;
import com.azure.resourcemanager.compute.models.*;
import java.io.FileInputStream;
import java.io.FileOutputStream;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.time.OffsetDateTime;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/** A gallery's life with the Azure SDK for Java and azure-identity. TestCurrentClients sets the environment. */
public class Story {
    static final Map<String, String> ENV = System.getenv();
    static final String BASE = ENV.get("LOGGIA_ADDRESS"), GROUP = "rg-java", GALLERY = "gal_java";
    static final String[] REGIONS = ENV.get("STORY_REGIONS").split(",");
    static final String HOME = REGIONS[0], SECOND = REGIONS[1], THIRD = REGIONS[2];
    static final OffsetDateTime END_OF_LIFE = OffsetDateTime.parse("2099-01-01T00:00:00Z");

    static ComputeManager compute;
    static ComputeManagementClient client, consumer;

    public static void main(String[] args) throws Exception {
        trustClusterCA();
        compute = connect("LOGGIA_TENANT", "LOGGIA_CLIENT_ID", "LOGGIA_CLIENT_SECRET", "LOGGIA_SUBSCRIPTION");
        client = compute.serviceClient();
        consumer = connect("CONSUMER_TENANT", "CONSUMER_ID", "CONSUMER_SECRET", "CONSUMER_SUBSCRIPTION").serviceClient();

        step("publish", () -> publish(GROUP, GALLERY));
        step("update", Story::update);
        step("application", Story::application);
        step("sharing", Story::sharing);
        step("soft delete", Story::softDelete);
        step("delete", Story::delete);
        step("a version to pull", () -> publish("rg-keep-java", "keep_java"));
        System.exit(0); // the SDK leaves threads running
    }

    static void step(String name, Runnable step) {
        long start = System.nanoTime();
        try {
            step.run();
        } catch (RuntimeException | AssertionError e) {
            e.printStackTrace();
            System.exit(1);
        }
        System.out.printf("  %-20s %5.1f s%n", name, (System.nanoTime() - start) / 1e9);
    }

    static void trustClusterCA() throws Exception {
        var store = KeyStore.getInstance("PKCS12");
        store.load(null, null);
        try (var pem = new FileInputStream(ENV.get("LOGGIA_CACERT"))) {
            store.setCertificateEntry("loggia", CertificateFactory.getInstance("X.509").generateCertificate(pem));
        }
        String file = ENV.get("STORY_DIR") + "/trust.p12";
        try (var out = new FileOutputStream(file)) {
            store.store(out, "changeit".toCharArray());
        }
        System.setProperty("javax.net.ssl.trustStore", file);
        System.setProperty("javax.net.ssl.trustStorePassword", "changeit");
    }

    static ComputeManager connect(String tenant, String id, String secret, String subscription) {
        var cloud = new AzureEnvironment(Map.of("resourceManagerEndpointUrl", BASE + "/", "managementEndpointUrl", BASE + "/",
            "activeDirectoryEndpointUrl", BASE + "/", "microsoftGraphResourceId", BASE + "/"));
        var credential = new ClientSecretCredentialBuilder().authorityHost(BASE).disableInstanceDiscovery()
            .tenantId(ENV.get(tenant)).clientId(ENV.get(id)).clientSecret(ENV.get(secret)).build();
        return ComputeManager.authenticate(credential, new AzureProfile(ENV.get(tenant), ENV.get(subscription), cloud));
    }

    static void assertEquals(Object want, Object got) {
        if (!Objects.equals(want, got)) {
            throw new AssertionError("got " + got + ", want " + want);
        }
    }

    static void assertRefused(String code, Runnable request) {
        try {
            request.run();
        } catch (ManagementException e) {
            assertEquals(code, e.getValue().getCode());
            return;
        }
        throw new AssertionError("not refused, want " + code);
    }

    static void publish(String group, String name) {
        Gallery gallery = compute.galleries().define(name).withRegion(HOME).withNewResourceGroup(group).withDescription("one").create();
        compute.galleryImages().define("debian").withExistingGallery(gallery).withLocation(HOME).withIdentifier("p", "o", "s")
            .withGeneralizedLinux().withRecommendedCPUsCountForVirtualMachine(1, 4).create();
        Snapshot snapshot = compute.snapshots().define("copy").withRegion(HOME).withExistingResourceGroup(group)
            .withLinuxFromSnapshot(ENV.get("STORY_SNAPSHOT")).create();
        VirtualMachineCustomImage image = compute.virtualMachineCustomImages().define("image").withRegion(HOME)
            .withExistingResourceGroup(group).withLinuxFromSnapshot(snapshot, OperatingSystemStateTypes.GENERALIZED).create();
        GalleryImageVersion version = compute.galleryImageVersions().define("1.0.0").withExistingImage(group, name, "debian")
            .withLocation(HOME).withSourceCustomImage(image).withRegionAvailability(Region.fromName(SECOND), 1)
            .withEndOfLifeDate(END_OF_LIFE).create();
        assertEquals("Succeeded", version.provisioningState());
        assertEquals(END_OF_LIFE, version.endOfLifeDate());
    }

    static void update() {
        assertEquals("two", compute.galleries().getByResourceGroup(GROUP, GALLERY).update().withDescription("two").apply().description());
        assertEquals("two", compute.galleryImages().getByGallery(GROUP, GALLERY, "debian").update().withDescription("two").apply().description());
        compute.galleryImageVersions().getByGalleryImage(GROUP, GALLERY, "debian", "1.0.0").update()
            .withRegionAvailability(Region.fromName(THIRD), 1).withTags(Map.of("a", "b")).apply();
        var version = client.getGalleryImageVersions()
            .getWithResponse(GROUP, GALLERY, "debian", "1.0.0", ReplicationStatusTypes.REPLICATION_STATUS, Context.NONE).getValue();
        assertEquals(Map.of("a", "b"), version.tags());
        assertEquals(AggregatedReplicationState.COMPLETED, version.replicationStatus().aggregatedState());
        assertEquals(3, version.replicationStatus().summary().size());

        Snapshot snapshot = compute.snapshots().getByResourceGroup(GROUP, "copy");
        assertEquals(true, snapshot.grantAccess(600).startsWith(BASE));
        snapshot.revokeAccess();
        assertEquals(Long.valueOf(ENV.get("STORY_PAGED")), compute.snapshots().listByResourceGroup("rg-pages").stream().count());
    }

    static void application() {
        client.getGalleryApplications().createOrUpdate(GROUP, GALLERY, "agent",
            new GalleryApplicationInner().withLocation(HOME).withSupportedOSType(OperatingSystemTypes.LINUX));
        var version = client.getGalleryApplicationVersions().createOrUpdate(GROUP, GALLERY, "agent", "1.0.0",
            new GalleryApplicationVersionInner().withLocation(HOME).withPublishingProfile(new GalleryApplicationVersionPublishingProfile()
                .withSource(new UserArtifactSource().withMediaLink(ENV.get("STORY_PACKAGE")))
                .withManageActions(new UserArtifactManage().withInstall("i").withRemove("r"))));
        assertEquals(GalleryProvisioningState.SUCCEEDED, version.provisioningState());
        client.getGalleryApplicationVersions().delete(GROUP, GALLERY, "agent", "1.0.0");
        client.getGalleryApplications().delete(GROUP, GALLERY, "agent");
    }

    static void updateGallery(GalleryUpdate update) {
        client.getGalleries().update(GROUP, GALLERY, update);
    }

    static void share(SharingUpdateOperationTypes operation, List<SharingProfileGroup> groups) {
        client.getGallerySharingProfiles().update(GROUP, GALLERY, new SharingUpdateInner().withOperationType(operation).withGroups(groups));
    }

    static void sharing() {
        updateGallery(new GalleryUpdate().withSharingProfile(new SharingProfile().withPermissions(GallerySharingPermissionTypes.GROUPS)));
        share(SharingUpdateOperationTypes.ADD, List.of(new SharingProfileGroup()
            .withType(SharingProfileGroupTypes.SUBSCRIPTIONS).withIds(List.of(ENV.get("CONSUMER_SUBSCRIPTION")))));
        String shared = consumer.getSharedGalleries().list(SECOND).iterator().next().name();
        assertEquals("1.0.0", consumer.getSharedGalleryImageVersions().get(SECOND, shared, "debian", "latest").name());
        share(SharingUpdateOperationTypes.RESET, null);
        assertEquals(0L, consumer.getSharedGalleries().list(SECOND).stream().count());

        updateGallery(new GalleryUpdate().withSharingProfile(new SharingProfile().withPermissions(GallerySharingPermissionTypes.COMMUNITY)
            .withCommunityGalleryInfo(new CommunityGalleryInfo().withPublisherUri("https://example.org")
                .withPublisherContact("a@example.org").withEula("terms").withPublicNamePrefix("javasdk"))));
        share(SharingUpdateOperationTypes.ENABLE_COMMUNITY, null);
        String name = client.getGalleries().getByResourceGroup(GROUP, GALLERY).sharingProfile().communityGalleryInfo().publicNames().get(0);
        assertEquals("1.0.0", consumer.getCommunityGalleryImageVersions().list(SECOND, name, "debian").iterator().next().name());
        share(SharingUpdateOperationTypes.RESET, null);
    }

    static void softDelete() {
        updateGallery(new GalleryUpdate().withSoftDeletePolicy(new SoftDeletePolicy().withIsSoftDeleteEnabled(true)));
        compute.galleryImageVersions().deleteByGalleryImage(GROUP, GALLERY, "debian", "1.0.0");
        assertEquals("1.0.0", client.getSoftDeletedResources().listByArtifactName(GROUP, GALLERY, "images", "debian").iterator().next().name());
        var restored = client.getGalleryImageVersions().createOrUpdate(GROUP, GALLERY, "debian", "1.0.0",
            new GalleryImageVersionInner().withLocation(HOME).withRestore(true).withStorageProfile(new GalleryImageVersionStorageProfile()));
        assertEquals(Map.of("a", "b"), restored.tags());
        updateGallery(new GalleryUpdate().withSoftDeletePolicy(new SoftDeletePolicy().withIsSoftDeleteEnabled(false)));
    }

    static void delete() {
        assertRefused("CannotDeleteResource", () -> compute.galleries().deleteByResourceGroup(GROUP, GALLERY));
        compute.galleryImageVersions().deleteByGalleryImage(GROUP, GALLERY, "debian", "1.0.0");
        compute.galleryImages().deleteByGallery(GROUP, GALLERY, "debian");
        compute.galleries().deleteByResourceGroup(GROUP, GALLERY);
        assertRefused("ResourceNotFound", () -> compute.galleries().getByResourceGroup(GROUP, GALLERY));
        compute.resourceManager().resourceGroups().deleteByName(GROUP);
        assertEquals(false, compute.resourceManager().resourceGroups().contain(GROUP));
    }
}
