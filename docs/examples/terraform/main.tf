# A community gallery with an image, a disk made from it, and an application. See ../../terraform.md.

terraform {
  required_providers {
    azurerm = {
      source  = "registry.terraform.io/hashicorp/azurerm"
      version = "~> 4.74"
    }
  }
}

provider "azurerm" {
  features {}
  resource_provider_registrations = "none"
  use_cli                         = false
  use_msi                         = false
}

variable "snapshot_id" {
  description = "Id of a snapshot from `loggia upload`"
  type        = string
}

variable "package_url" {
  description = "URL of the application package, at an origin that the nodes may import from"
  type        = string
}

variable "replicas" {
  default = 2
}

variable "stage" {
  default = "test"
}

resource "azurerm_resource_group" "images" {
  name     = "images"
  location = "west"
}

resource "azurerm_snapshot" "debian" {
  name                = "debian"
  resource_group_name = azurerm_resource_group.images.name
  location            = "west"
  create_option       = "Copy"
  source_uri          = var.snapshot_id
}

resource "azurerm_shared_image_gallery" "golden" {
  name                = "golden"
  resource_group_name = azurerm_resource_group.images.name
  location            = "west"

  sharing {
    permission = "Community"
    community_gallery {
      prefix          = "golden"
      eula            = "https://example.org/eula"
      publisher_email = "images@example.org"
      publisher_uri   = "https://example.org"
    }
  }
}

resource "azurerm_shared_image" "debian" {
  name                = "debian"
  gallery_name        = azurerm_shared_image_gallery.golden.name
  resource_group_name = azurerm_resource_group.images.name
  location            = "west"
  os_type             = "Linux"

  identifier {
    publisher = "example"
    offer     = "debian"
    sku       = "13"
  }
}

resource "azurerm_shared_image_version" "debian" {
  name                = "2022.06.08"
  gallery_name        = azurerm_shared_image_gallery.golden.name
  image_name          = azurerm_shared_image.debian.name
  resource_group_name = azurerm_resource_group.images.name
  location            = "west"
  os_disk_snapshot_id = azurerm_snapshot.debian.id

  target_region {
    name                   = "west"
    regional_replica_count = var.replicas
  }
  target_region {
    name                   = "east"
    regional_replica_count = 1
  }
}

resource "azurerm_managed_disk" "debian" {
  name                       = "debian"
  resource_group_name        = azurerm_resource_group.images.name
  location                   = "east"
  storage_account_type       = "Standard_LRS"
  os_type                    = "Linux"
  hyper_v_generation         = "V1" # the image's; without it, every plan replaces the disk
  create_option              = "FromImage"
  gallery_image_reference_id = azurerm_shared_image_version.debian.id
  tags                       = { stage = var.stage }
}

resource "azurerm_management_lock" "debian" {
  name       = "keep"
  scope      = azurerm_shared_image.debian.id
  lock_level = "CanNotDelete"
  depends_on = [azurerm_shared_image_version.debian] # destroy removes the lock first
}

resource "azurerm_shared_image_gallery" "apps" {
  name                = "apps"
  resource_group_name = azurerm_resource_group.images.name
  location            = "west"
}

resource "azurerm_gallery_application" "agent" {
  name              = "agent"
  gallery_id        = azurerm_shared_image_gallery.apps.id
  location          = "west"
  supported_os_type = "Linux"
}

resource "azurerm_gallery_application_version" "agent" {
  name                   = "1.0.0"
  gallery_application_id = azurerm_gallery_application.agent.id
  location               = "west"
  exclude_from_latest    = var.stage == "test"
  tags                   = { stage = var.stage }

  manage_action {
    install = "sh agent install"
    remove  = "sh agent remove"
  }
  source {
    media_link = var.package_url
  }
  target_region {
    name                   = "west"
    regional_replica_count = 1
  }
}

resource "azurerm_resource_group_template_deployment" "team" {
  name                = "team"
  resource_group_name = azurerm_resource_group.images.name
  deployment_mode     = "Incremental"
  template_content    = file("${path.module}/../templates/gallery.json")
  parameters_content = jsonencode({
    galleryName = { value = "team" }
    images      = { value = ["debian", "alpine"] }
    stage       = { value = var.stage }
  })
}

output "public_name" {
  value = azurerm_shared_image_gallery.golden.sharing[0].community_gallery[0].name
}
