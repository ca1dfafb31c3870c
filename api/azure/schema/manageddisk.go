package schema

// The kinds of managed disks and images.
const (
	ManagedDisk  Kind = "disk"
	ManagedImage Kind = "image"
)

const (
	forHypervisor = "metadata: Loggia does not run VMs"
	notEncrypted  = "rejected: only image versions are encrypted"
	noEdgeZones   = "rejected: there are no edge zones"
	oneReplica    = "metadata: the data has one replica in a standard store; ZRS is rejected"
	neverReturned = "never returned"
	addedFailure  = "added by Loggia: why the import failed"
	growsOnly     = "at least the size of the content; a larger disk ends in a hole"
)

func sourceText(name string) field { return txt(name).fixed().upTo(2048) }

var referenceNames = []string{"id", "sharedGalleryImageId", "communityGalleryImageId", "lun"}

func diskEncryption() field {
	return members("encryption",
		oneOf("type", "EncryptionAtRestWithPlatformKey", "EncryptionAtRestWithCustomerKey", "EncryptionAtRestWithPlatformAndCustomerKeys").
			but("only EncryptionAtRestWithPlatformKey, which leaves encryption at rest to the store"),
		txt("diskEncryptionSetId").upTo(2048).but(notEncrypted)).kept()
}

func diskSecurity() field {
	return opaque("securityProfile", "securityType", "secureVMDiskEncryptionSetId").kept().
		but("metadata; values that promise encryption are rejected")
}

func diskPlan() field { return opaque("purchasePlan", "name", "publisher", "product", "promotionCode") }

func diskCapabilities() field {
	return opaque("supportedCapabilities", "diskControllerTypes", "acceleratedNetwork", "architecture", "supportedSecurityOption")
}

func managedDiskFields() []field {
	reference := func(name string) field {
		return members(name, sourceText("id"), sourceText("sharedGalleryImageId"), sourceText("communityGalleryImageId"),
			integer("lun", 0, 63).fixed()).fixed()
	}

	properties := []field{
		members("creationData", oneOf("createOption", "Upload", "Empty", "FromImage", "Copy", "Import").fixed().needed(),
			long("uploadSizeBytes").fixed(), sourceText("sourceUri"), sourceText("storageAccountId"), sourceText("sourceResourceId"),
			reference("galleryImageReference"), reference("imageReference"), txt("sourceUniqueId").shown().but(neverReturned),
			integer("logicalSectorSize", 512, 512).fixed().but("only 512"), boolean("performancePlus").fixed().but(forHypervisor),
		).fixed().needed(),
		oneOf("osType", "Linux", "Windows").kept(), oneOf("hyperVGeneration", "V1", "V2").kept(),
		integer("diskSizeGB", 0, 32768).kept().but(growsOnly),
		txt("provisioningState").shown(), long("diskSizeBytes").shown(), day("timeCreated").shown(), txt("uniqueId").shown(),
		txt("diskState").shown(), opaque("failure").shown().but(addedFailure),
		oneOf("networkAccessPolicy", "AllowAll", "AllowPrivate", "DenyAll").kept().but("AllowPrivate acts like DenyAll"),
		oneOf("publicNetworkAccess", "Enabled", "Disabled").kept(), oneOf("dataAccessAuthMode", "None", "AzureActiveDirectory").kept(),
		txt("diskAccessId").upTo(2048).but("rejected: there are no private endpoints"),
		diskEncryption(), opaque("encryptionSettingsCollection").but(notEncrypted),
		diskSecurity(),
	}

	for _, f := range []field{long("diskIOPSReadWrite"), long("diskMBpsReadWrite"), long("diskIOPSReadOnly"), long("diskMBpsReadOnly"),
		integer("maxShares", 0, 100), txt("tier").upTo(64), boolean("burstingEnabled"), boolean("supportsHibernation"),
		boolean("optimizedForFrequentAttach"), diskPlan(), diskCapabilities()} {
		properties = append(properties, f.kept().but(forHypervisor))
	}

	return resource([]field{members("sku", txt("name").upTo(64).but(oneReplica), txt("tier").shown()).kept(),
		txt("managedBy").shown().but(neverReturned),
		strs("zones", 3).but("rejected: a disk cannot be pinned to a zone"), opaque("extendedLocation").but(noEdgeZones)}, properties...)
}

func managedImageFields() []field {
	imageDisk := func(more ...field) []field {
		return append(more, members("managedDisk", sourceText("id")).fixed(), members("snapshot", sourceText("id")).fixed(),
			sourceText("blobUri").but("only for the OS disk"), oneOf("caching", "None", "ReadOnly", "ReadWrite").kept().but(forHypervisor),
			integer("diskSizeGB", 0, 32768).kept().but(growsOnly), txt("storageAccountType").upTo(64).kept().but(oneReplica),
			opaque("diskEncryptionSet").but(notEncrypted))
	}
	return resource([]field{opaque("extendedLocation").but(noEdgeZones)},
		txt("provisioningState").shown(), opaque("failure").shown().but(addedFailure), oneOf("hyperVGeneration", "V1", "V2").fixed(),
		opaque("sourceVirtualMachine").but("rejected: Loggia does not manage virtual machines"),
		members("storageProfile",
			members("osDisk", imageDisk(oneOf("osType", "Linux", "Windows").fixed().needed(),
				oneOf("osState", "Generalized", "Specialized").fixed().or("Generalized"))...).kept(),
			elements("dataDisks", "lun", 64, imageDisk(integer("lun", 0, 63).fixed().needed())...).kept(),
			boolean("zoneResilient").or(false).but("true is rejected"),
		).kept())
}
